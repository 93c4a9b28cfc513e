import { benchAnsible } from "./ansible.ts";
import { benchCommands } from "./commands.ts";
import { benchDeploy } from "./deploy.ts";
import { benchExec } from "./exec.ts";
import { benchFanOut } from "./fan-out.ts";
import { benchFar } from "./far.ts";
import { benchForward } from "./forward.ts";
import { benchHelp } from "./help.ts";
import { benchHosts } from "./hosts.ts";
import { benchLaptop } from "./laptop.ts";
import { benchLost } from "./lost.ts";
import { benchMove } from "./move.ts";
import { benchPush } from "./push.ts";
import { benchRestart } from "./restart.ts";
import { benchRotate } from "./rotate.ts";
import { benchScale } from "./scale.ts";
import { type Report, tableText } from "./support/report.ts";
import { benchTasks } from "./tasks.ts";
import { benchLargeUi, benchUi } from "./ui.ts";
import { benchUp } from "./up.ts";
import { benchIdle, benchRepair } from "./watch.ts";

/** Every benchmark by its name. */
const benchmarks: Readonly<Record<string, () => AsyncIterable<Report>>> = {
  help: benchHelp,
  commands: benchCommands,
  deploy: benchDeploy,
  up: benchUp,
  laptop: benchLaptop,
  hosts: benchHosts,
  ansible: benchAnsible,
  far: benchFar,
  lost: benchLost,
  fanout: benchFanOut,
  restart: benchRestart,
  rotate: benchRotate,
  exec: benchExec,
  forward: benchForward,
  push: benchPush,
  move: benchMove,
  scale: benchScale,
  tasks: benchTasks,
  ui: benchUi,
  "ui-large": benchLargeUi,
  repair: benchRepair,
  idle: benchIdle,
};

const words = process.argv.slice(2);
const asJson = words.includes("--json");
const wanted = words.filter((word) => word !== "--json");
const unknown = wanted.filter((name) => !Object.hasOwn(benchmarks, name));

if (unknown.length > 0) {
  console.error(`There is no benchmark ${unknown.join(", ")}; there are ${Object.keys(benchmarks).join(", ")}.`);
  process.exitCode = 2;
} else {
  const names = wanted.length > 0 ? wanted : Object.keys(benchmarks);
  console.error(`Benchmarks: ${names.join(", ")}`);
  for (const name of names)
    for await (const report of benchmarks[name]?.() ?? [])
      console.log(asJson ? JSON.stringify(report) : `${tableText(report)}\n`);
}
