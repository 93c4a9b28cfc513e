import { execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { appendFileSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { parse, stringify } from "yaml";
import { offline, type Program } from "../../support/rig.ts";
import { temporaryFolder } from "../../support/temporary.ts";
import { printedCommands, unknownWords, wordsOf } from "../checker/advice.ts";
import { startClients } from "../checker/clients.ts";
import type { Command, History, Step } from "../checker/history.ts";
import { watchForLeaks } from "../checker/leaks.ts";
import { limits, overtime } from "../checker/model.ts";
import { clusterFile, stackFile } from "./files.ts";
import { providers } from "./machines.ts";
import { startServers } from "./servers.ts";

export const operators = ["contractor", "intern"];

export type Stage = Awaited<ReturnType<typeof openStage>>;

/** Makes a world real, up to the first `belt up`. `stack` removes all of it. */
export async function openStage(stack: AsyncDisposableStack, history: History, program: Program, stop: AbortSignal) {
  const { world, secrets, emptyDatabase } = history;
  const began = performance.now();
  const now = () => Math.round((performance.now() - began) / 100) / 10;
  const root = stack.use(await temporaryFolder()).path;
  const servers = await startServers(stack, history, now);
  const provider = await providers[world.machines](stack, world, servers);

  const [password, passphrase] = [randomUUID(), randomUUID()];
  const env = {
    PATH: process.env["PATH"],
    HOME: root,
    ...offline,
    ...servers.s3.env,
    ...servers.bind.env,
    ...provider.env,
    BELT_PASSPHRASE: passphrase,
    BELT_KEYS: passphrase,
    BELT_WAIT_FOR_LOCK: "90s",
    RELEASE: "1",
    DB_NODE: "",
  };
  secrets[password] = "the database's password";
  for (const name of Object.keys(env)) if (/SECRET|TOKEN|PASSPHRASE/.test(name)) secrets[env[name]] = name;
  writeFileSync(`${root}/password`, password);
  symlinkSync(servers.image, `${root}/image.tar`);
  for (const name of operators) execFileSync("ssh-keygen", ["-qt", "ed25519", "-N", "", "-f", `${root}/${name}`]);

  /** The team's repository. Each folder pulls it before a command, and pushes what belt has changed. */
  const working: string[] = [];
  const files = {
    cluster: stringify(clusterFile(world, provider, servers)),
    stack: stringify(stackFile(world, servers)),
  };

  const running = new Set<() => Promise<unknown>>();
  let isClosed = false;
  stack.defer(async () => {
    isClosed = true;
    await Promise.all([...running].map((kill) => kill()));
  });

  /** Starts belt in a process group of its own, as a shell would. */
  function start(line: string, cwd: string, print: (text: string) => void) {
    if (isClosed || stop.aborted) throw new Error("the history has ended");
    const [file, ...first] = program;
    const child = spawn(file, [...first, ...wordsOf(line)], { cwd, env, detached: true });
    child.stdin.end();
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", print);
    const closed = once(child, "close");
    const signal = (name: NodeJS.Signals) => {
      if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid, name);
    };
    const kill = () => Promise.all([signal("SIGKILL"), ended]);
    const ended = once(child, "exit").then(async ([code]) => {
      running.delete(kill);
      stop.removeEventListener("abort", kill);
      await Promise.race([closed, delay(1000)]); // an orphan may keep the pipes open
      return code;
    });
    running.add(kill);
    stop.addEventListener("abort", kill);
    return { signal, kill, ended };
  }

  const helps = new Map<string, string>();
  async function help(command: string): Promise<string> {
    let text = "";
    if (!helps.has(command))
      helps.set(command, (await start(`help ${command}`, root, (more) => (text += more)).ended) === 0 ? text : "");
    return helps.get(command);
  }

  /** Runs a command to its end, or to the limit. `toText` turns its output into what a person would read. */
  async function belt({ line, folder = "first", meanwhile }: Step, toText = (text: string) => text): Promise<Command> {
    const [cwd, pulled, at] = [`${root}/${folder}`, files.cluster, now()];
    mkdirSync(`${cwd}/.belt`, { recursive: true });
    // A command that is still at work in this folder may have edited the cluster file.
    const isInUse = working.includes(folder);
    for (const [name, text] of Object.entries(files))
      if (name !== "cluster" || !isInUse) writeFileSync(`${cwd}/${name}.yml`, text);
    working.push(folder);
    let printed = "";
    const { signal, kill, ended } = start(`--yes ${line}`, cwd, (text) => (printed += text));
    let extra = 0;
    const atLimit = () => {
      extra = overtime(printed);
      timers.push(setTimeout(kill, (extra + 1) * 1000));
    };
    const timers = [setTimeout(atLimit, limits.command * 1000)];
    if (meanwhile?.signal) timers.push(setTimeout(signal, meanwhile.after * 1000, meanwhile.signal));
    const [code, end, output] = [await ended, now(), toText(printed)];
    working.splice(working.indexOf(folder), 1);
    timers.forEach(clearTimeout);
    stop.throwIfAborted();
    const written = readFileSync(`${cwd}/cluster.yml`, "utf8");
    if (written !== pulled) files.cluster = written;
    const advice = [];
    for (const one of printedCommands(output)) advice.push({ line: one, unknown: await unknownWords(one, help) });
    return { line, at, end, extra, code, output, advice };
  }

  let watcher: Promise<unknown> | undefined;
  return {
    history,
    root,
    env,
    files,
    servers,
    now,
    belt,
    machines: provider.list,
    clients: stack.use(startClients({ machines: provider.list, now, password, emptyDatabase })),
    leaks: stack.use(watchForLeaks(root, secrets)),
    dig: servers.bind.dig,
    clusterFile: () => parse(files.cluster),
    wait: (seconds: number) => delay(seconds * 1000, undefined, { signal: stop }),
    empty: (folder: string) => rmSync(`${root}/${folder}`, { recursive: true, force: true }),
    /** Starts the watcher unless it runs, as its unit would. */
    keepWatching(): void {
      watcher ??= start("watch", `${root}/first`, (text) => appendFileSync(`${root}/watcher.log`, text)).ended.then(
        () => (watcher = undefined),
      );
    },
  };
}
