import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { isIP } from "node:net";
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { quoteCommand } from "../../../src/util/process/shell.ts";
import { sendSignal } from "../../../src/util/process/signals.ts";
import { savedFiles, tarOf } from "../layered-image.ts";
import { offline } from "../rig.ts";
import { operator } from "./belt-beside.ts";
import { carryBalancers } from "./carried-balancers.ts";
import { carryDisks, type PluggedDisk } from "./carried-disks.ts";
import { ownResolver } from "./own-resolver.ts";
import type { RealRig } from "./real-rig.ts";
import type { FakeResources } from "./resources.ts";

/** A run of `npm run test:cloud` that is under way. */
export interface CloudTestRun {
  readonly ended: Promise<{ readonly code: number | null; readonly output: string }>;
  /** Resolves once it has printed this; rejects if it ends before. */
  printed(text: string): Promise<void>;
  /** Types on its terminal. */
  type(keys: string): void;
  /** Signals its whole process group, as Ctrl-C does. */
  interrupt(): void;
}

/** The cloud test beside a fake cloud whose machines, disks and balancers are real. */
export interface CloudTestRig<Cloud> extends AsyncDisposable, Pick<RealRig<Cloud>, "cloud" | "folder" | "machine"> {
  /** The machines that have answered through a balancer of the cloud. */
  readonly answering: ReadonlySet<string>;
  /** What went wrong with disks and balancers. A disk may fail to follow while its machine is removed. */
  readonly failures: ReadonlySet<string>;
  /** Starts the test with the provider, its block and the image, and these further words. */
  start(words: readonly string[], how?: { readonly onTerminal?: boolean }): CloudTestRun;
  /** Runs a line that the test has printed. */
  run(line: string): CloudTestRun["ended"];
  /** The data disks that the cloud has now. */
  disks(): readonly PluggedDisk[];
  report(): Promise<string>;
  /** The temporary folders that runs have left. */
  folders(): Promise<readonly string[]>;
}

const root = path.resolve(import.meta.dirname, "../../..");
const image = "localhost:1/busybox:1";

/** Takes a rig over, and from now on follows its cloud's disks and balancers. */
export async function openCloudTestRig<Cloud extends { readonly resources?: Pick<FakeResources, "balancers"> }>(
  rig: RealRig<Cloud>,
  disksAt: (cloud: Cloud) => readonly PluggedDisk[],
): Promise<CloudTestRig<Cloud>> {
  const { cloud, hosts, file } = rig;
  const at = (name: string): string => path.join(rig.folder, name);
  await mkdir(at("tmp"));
  await writeFile(at("image.tar"), await busyboxImage());
  const resolver = await ownResolver(rig.folder);
  const resolved = (name: string): string => {
    resolver.add(name, hosts.balancerAddress(0));
    return hosts.balancerAddress(0);
  };
  const balancers = carryBalancers({
    balancers: () =>
      (cloud.resources?.balancers() ?? []).map((one) =>
        one.address === undefined || isIP(one.address) ? one : { ...one, address: resolved(one.address) },
      ),
    addressOf: (name) => rig.addressesOf(name)?.publicAddress,
  });
  const followDisks = carryDisks(hosts);
  const failures = new Set<string>();
  const closing = new AbortController();
  const following = [balancers.follow, () => followDisks(disksAt(cloud))].map(async (follow) => {
    for (; !closing.signal.aborted; await delay(200)) await follow().catch((error) => failures.add(String(error)));
  });

  const env = { ...process.env, ...offline, ...rig.variables, TMPDIR: at("tmp"), npm_config_update_notifier: "false" };
  const runs: { readonly run: CloudTestRun; readonly end: () => void }[] = [];
  const launch = (argv: readonly string[]): CloudTestRun => {
    const launched = startInGroup([...resolver.prefix, ...argv], rig.folder, env);
    runs.push(launched);
    return launched.run;
  };
  return {
    cloud,
    folder: rig.folder,
    machine: rig.machine,
    failures,
    answering: balancers.answering,
    start: (words, { onTerminal = false } = {}) => {
      const argv = [
        ...[
          "npm",
          "--prefix",
          root,
          "run",
          "test:cloud",
          "--",
          file.provider,
          "--operators",
          operator,
          "--report",
          at("report.md"),
        ],
        ...["--image", image, "--image-file", at("image.tar")],
        ...file.block.flatMap((line) => ["--set", line.replace(": ", "=")]),
        ...words,
      ];
      return launch(onTerminal ? ["script", "-qec", `exec ${quoteCommand(argv)}`, "/dev/null"] : argv);
    },
    run: (line) => launch(["sh", "-c", line]).ended,
    disks: () => disksAt(cloud),
    report: () => readFile(at("report.md"), "utf8"),
    folders: async () => (await readdir(at("tmp"))).filter((name) => name.startsWith("cloudtest-")),
    [Symbol.asyncDispose]: async () => {
      for (const { run, end } of runs) {
        end(); // a test that failed may have left it running
        await run.ended;
      }
      closing.abort();
      await Promise.all(following);
      balancers[Symbol.dispose]();
      await rig[Symbol.asyncDispose]();
    },
  };
}

/** The archive of the image `localhost:1/busybox:1`. */
export async function busyboxImage(): Promise<Buffer> {
  const layer = tarOf({ "bin/busybox": await readFile("/bin/busybox"), "bin/sh": { link: "busybox" } });
  return tarOf(savedFiles({ names: [image], layers: [layer] }));
}

function startInGroup([command = "", ...args]: readonly string[], cwd: string, env: NodeJS.ProcessEnv) {
  const child = spawn(command, args, { cwd, env, detached: true });
  let output = "";
  let isOver = false;
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding("utf8").on("data", (text: string) => {
      output += text;
    });
  const signal = (name: NodeJS.Signals): void => {
    if (!isOver && child.pid !== undefined) sendSignal(-child.pid, name);
  };
  const run: CloudTestRun = {
    ended: once(child, "close").then(([code]) => {
      isOver = true;
      return { code, output };
    }),
    printed: async (text) => {
      for (; !output.includes(text); await delay(50)) if (isOver) throw new Error(`no "${text}" in:\n${output}`);
    },
    type: (keys) => void child.stdin.write(keys),
    interrupt: () => signal("SIGINT"),
  };
  return { run, end: () => signal("SIGKILL") };
}
