import { execFile } from "node:child_process";
import { once } from "node:events";
import { readdir, readFile } from "node:fs/promises";
import { get, request } from "node:http";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { hostCgroups, processesIn } from "../../src/providers/local/host/cgroup.ts";
import type { Machine } from "../../src/providers/provider.ts";
import { sendSignal } from "../../src/util/process/signals.ts";
import { until } from "./sshd.ts";

const execute = promisify(execFile);

/** A machine of the local provider as its host reaches it: from outside, with nothing of beltkit and no SSH in between. */
export interface Outside {
  /**
   * Runs a command inside as root and gives what it prints. Rejects if it fails; one that changes an object of the swarm is run again if
   * the swarm changed that at the same time.
   */
  run(...argv: readonly string[]): Promise<string>;
  /** Gives what the machine's engine answers to a GET, or to a POST of `body`. No process is started for it; rejects at once if the machine is off. */
  queryEngine(path: string, body?: object): Promise<unknown>;
  /** The containers whose process lives, also while the engine is stopped or busy. A machine that is off has none. */
  containers(): Promise<readonly Container[]>;
  /** The path by which this host reaches a file or a socket inside. */
  pathOf(file: string): Promise<string>;
  /** Runs a shell script inside as root. */
  script(text: string): Promise<string>;
  /** Starts a command inside as a service of this name, which lasts until it is stopped or the machine is off. */
  serve(unit: string, ...argv: readonly string[]): Promise<void>;
  /** Pulls the plug: every process of the machine is killed at once. */
  kill(): Promise<void>;
  /** Sends a signal to everything that is sshd: the listener and what serves each connection. */
  signalSshd(signal: NodeJS.Signals): Promise<void>;
  /** Plugs or unplugs the machine's network cable at the host's end. */
  link(state: "up" | "down"): Promise<void>;
}

interface Container {
  readonly id: string;
  readonly labels: Readonly<Record<string, string>>;
}

/** Opens a machine from outside. */
export function outside({ id, name }: Pick<Machine, "id" | "name">): Outside {
  const run: Outside["run"] = async (...argv) => {
    for (;;)
      try {
        return await enter(await untilInit(id, name), argv);
      } catch (error) {
        if (!String(error).includes("update out of sequence")) throw error;
      }
  };
  return {
    run,
    queryEngine: async (path, body) => {
      const init = await initOf(id);
      if (init === undefined) throw new Error(`${name} is off`);
      const options = { socketPath: `/proc/${init}/root/run/docker.sock`, path, agent: false };
      const post = { ...options, method: "POST", headers: { "Content-Type": "application/json" } };
      const call = body ? request(post).end(JSON.stringify(body)) : get(options);
      const [response] = await once(call, "response");
      return JSON.parse((await text(response)) || "null");
    },
    containers: async () => {
      const init = await initOf(id);
      return init === undefined ? [] : await containersBelow(`/proc/${init}/root`);
    },
    pathOf: async (file) => `/proc/${await untilInit(id, name)}/root${file}`,
    script: (text) => run("sh", "-euc", text),
    serve: async (unit, ...argv) => {
      await until(
        async () => (await run("sh", "-c", "ls /run/systemd/private 2>/dev/null || true")) !== "",
        () => `systemd does not answer on ${name}`,
      );
      await run("systemd-run", "--quiet", "--collect", `--unit=${unit}`, "--", ...argv);
    },
    kill: async () => {
      await until(
        async () => {
          const pids = await processes(id);
          for (const pid of pids) sendSignal(pid, "SIGKILL");
          return pids.length === 0;
        },
        () => `${name} does not die`,
      );
    },
    signalSshd: async (signal) => {
      for (const pid of await processes(id)) if ((await commandOf(pid)).startsWith("sshd")) sendSignal(pid, signal);
    },
    link: async (state) => {
      await execute("ip", ["link", "set", id, state]);
    },
  };
}

/** The engine's records give each container's process, and the kernel says whether that lives. */
async function containersBelow(root: string): Promise<readonly Container[]> {
  const folder = `${root}/var/lib/docker/containers`;
  const found = ((await readdir(folder).catch(ifGone)) ?? []).map(async (id) => {
    const record = await readFile(`${folder}/${id}/config.v2.json`, "utf8").catch(ifGone);
    if (record === undefined) return [];
    const { State, Config } = JSON.parse(record);
    const cgroups = await readFile(`${root}/proc/${State.Pid}/cgroup`, "utf8").catch(ifGone);
    return cgroups?.includes(id) ? [{ id, labels: Config.Labels ?? {} }] : [];
  });
  return (await Promise.all(found)).flat();
}

/** A container or a machine may go while it is read. Any other error leaves the count unknown. */
function ifGone(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ENOENT" && error.code !== "ESRCH") throw error;
}

async function processes(id: string): Promise<readonly number[]> {
  return await processesIn(await hostCgroups(), id);
}

/** Runs a command beside a machine's process 1. */
async function enter(init: number, argv: readonly string[]): Promise<string> {
  const namespaces = ["--target", String(init), "--mount", "--uts", "--ipc", "--net", "--pid", "--"];
  const env = { PATH: "/usr/sbin:/usr/bin:/sbin:/bin", LC_ALL: "C.UTF-8" };
  return (await execute("nsenter", [...namespaces, ...argv], { env })).stdout;
}

/** The machine's own process 1, if it runs. */
async function initOf(id: string): Promise<number | undefined> {
  for (const pid of await processes(id)) {
    const status = await readFile(`/proc/${pid}/status`, "utf8").catch(() => "");
    if (/^NSpid:\t\d+\t1$/m.test(status)) return pid;
  }
  return undefined;
}

/** The same, which a machine that has just been switched on may not have yet. */
async function untilInit(id: string, name: string): Promise<number> {
  let found: number | undefined;
  await until(
    async () => {
      found = await initOf(id);
      return found !== undefined;
    },
    () => `${name} does not run`,
  );
  return found ?? 0;
}

async function commandOf(pid: number): Promise<string> {
  return (await readFile(`/proc/${pid}/comm`, "utf8").catch(() => "")).trim();
}
