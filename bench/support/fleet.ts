import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { fleetFile } from "../../test/support/fleet/file.ts";
import { temporaryFolder } from "../../test/support/temporary.ts";
import { current } from "./builds.ts";
import { type Cost, measure } from "./measure.ts";

/** What a program cost, and what the fleet saw of it. */
export interface FleetCost extends Cost {
  readonly connections: number;
  readonly commands: number;
  readonly engineCalls: number;
  readonly nodeLists: number;
  readonly cloudCalls: number;
  /** How many nodes are ready afterwards. */
  readonly ready: number;
  /** The calls for one worker. */
  readonly calls: readonly object[];
}

/** A cluster file for a simulated fleet, which runs in another process. Disposing ends that, and so all machines. */
export interface FleetBench extends AsyncDisposable {
  readonly folder: string;
  /** The words before a program that is to run in the fleet's network, and the environment that belt needs there. */
  readonly enter: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** Replaces all tasks with so many new ones. */
  deploy(tasks: number): Promise<void>;
  /** Runs a program in the fleet's network. Rejects if it fails. */
  run(...argv: readonly string[]): Promise<FleetCost>;
  belt(...words: readonly string[]): Promise<FleetCost>;
}

export async function openFleet(machines: number): Promise<FleetBench> {
  const folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  const head = "version: 1\nname: bench\nprovider: digitalocean\nfirewall: { operators: [203.0.113.7/32] }\n";
  await writeFile(path.join(folder.path, "cluster.yml"), `${head}${fleetFile(machines)}`);
  const program = [process.execPath, path.join(import.meta.dirname, "../../test/support/fleet/program.ts")];
  const fleet = spawn("unshare", ["--net", ...program], { stdio: ["ignore", "inherit", "inherit", "ipc"] });
  const ended = once(fleet, "exit");
  const answer = async () => {
    const [message] = await Promise.race([once(fleet, "message"), ended.then(() => [])]);
    if (message === undefined) throw new Error("the fleet has ended");
    return message;
  };
  const env = await answer();
  const enter = ["nsenter", `--net=/proc/${fleet.pid}/ns/net`];
  const run: FleetBench["run"] = async (...argv) => {
    const cost = await measure([...enter, ...argv], folder.path, env);
    fleet.send("count");
    return { ...cost, ...(await answer()) };
  };
  return {
    folder: folder.path,
    enter,
    env,
    deploy: async (tasks) => {
      fleet.send({ tasks });
      await answer();
    },
    run,
    belt: (...words) => run(...current.argv, ...words),
    [Symbol.asyncDispose]: async () => {
      fleet.kill();
      await ended;
      await folder[Symbol.asyncDispose]();
    },
  };
}
