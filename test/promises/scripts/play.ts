import { execFile } from "node:child_process";
import { readdirSync, realpathSync } from "node:fs";
import { cp, mkdir, readFile, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { openLocalRoot } from "../../support/local.ts";
import { temporaryFolder } from "../../support/temporary.ts";
import { folderOf } from "../releases.ts";

/** What came of a script. */
export interface Result {
  /** Each line of the script, after its exit code. */
  readonly steps: readonly string[];
  /** The machines, nodes, services and secrets of the cluster, once it has come to rest. */
  readonly end: readonly string[];
}

/** A script that has ended, with its cluster still there. */
export interface Played extends AsyncDisposable {
  readonly steps: Result["steps"];
  /** Each step, followed by what it printed. */
  readonly outputs: readonly string[];
  endState(): Promise<Result["end"]>;
  /** The name of each volume, once for each machine that has it. */
  volumes(): Promise<readonly string[]>;
  /** Why tasks have failed, from the engines' logs: the swarm forgets that with their services. */
  taskErrors(): Promise<string>;
}

/** The folder with a release's scripts, their files and their results. */
export const scriptsFolder = (release: string): string => path.join(folderOf(release), "scripts");

/** The names of a release's scripts. */
export function scriptsOf(release: string): readonly string[] {
  return readdirSync(scriptsFolder(release)).flatMap((file) => /^(.*)\.sh$/.exec(file)?.[1] ?? []);
}

/** The file of a release's script. A release that promises the same as an earlier one links to that one's script. */
export function scriptFile(release: string, script: string): string {
  return realpathSync(path.join(scriptsFolder(release), `${script}.sh`));
}

/** The file with the {@link Result} that a script had with its release. */
export function resultFile(release: string, script: string): string {
  return path.join(scriptsFolder(release), `${script}.json`);
}

const clusterFile = `version: 1
name: shop
provider: local
groups:
  managers: { role: manager, machines: mg1 }
  workers: { role: worker, machines: "node[1:2]" }
`;

const stepMark = "-- next step";

const serviceFormat = ["Spec.Name", "Spec.TaskTemplate.ContainerSpec.Env", "Spec.TaskTemplate.Placement.Constraints"]
  .map((field) => `{{.${field}}}`)
  .join(" ");

const swarmState = `set -e
belt docker node ls --format 'node {{.Hostname}} {{.Status}} {{.Availability}} {{.ManagerStatus}}'
belt docker secret ls --format 'secret {{.Name}}'
services=$(belt docker service ls --format '{{.Name}} {{.Replicas}}')
[ -z "$services" ] || while read -r name replicas; do
  belt docker service inspect --format "service ${serviceFormat} $replicas" "$name" </dev/null
done <<<"$services"`;

const taskErrors = `for name in $(belt docker node ls --format '{{.Hostname}}'); do
  belt ssh "$name" -- journalctl --unit docker --grep 'fatal task error' --lines 100 --quiet
done; true`;

/** Starts a service that keeps crashing as soon as there is a swarm, and ends it for the steps that report on all services. */
const crashing = {
  start: `[ -e ~/crashing ] || { belt docker node ls && tar -C / -cf ~/crash.tar bin/busybox &&
  belt --host "$(belt docker node ls --format '{{.Hostname}}' | paste -sd,)" docker import ~/crash.tar localhost:1/crash:1 &&
  belt docker service create -d --init --name crash --replicas 3 --no-resolve-image localhost:1/crash:1 /bin/busybox sh -c '/bin/busybox sleep 3; exit 1' &&
  touch ~/crashing && sleep 15; } >/dev/null`,
  end: "[ ! -e ~/crashing ] || { belt docker service rm crash >/dev/null; rm ~/crashing; }",
};

function preludeTo(line: string): string {
  if (!process.env["BELT_TEST_CRASHING"]) return "";
  return /--check|service ls/.test(line) ? crashing.end : crashing.start;
}

/**
 * Runs a release's script with bash on real machines. `belt` and the package `beltkit` are those of a built checkout. Each line is one
 * step, and the script goes on after one that fails.
 */
export async function play(checkout: string, release: string, script: string): Promise<Played> {
  await using made = new AsyncDisposableStack();
  const { path: home } = made.use(await temporaryFolder());
  const machines = made.use(await openLocalRoot());
  const project = path.join(home, "shop");
  await install(checkout, home);
  await cp(path.dirname(scriptFile(release, script)), project, { recursive: true });
  await mkdir(path.join(project, ".belt"));
  await writeFile(path.join(project, "cluster.yml"), clusterFile);
  const env = {
    PATH: `${path.join(home, "bin")}:${process.env["PATH"]}`,
    HOME: home,
    BELT_LOCAL_ROOT: machines.path,
    BELT_PASSPHRASE: "a throwaway passphrase",
  };
  const bash = async (text: string, cwd: string): Promise<string> =>
    (await promisify(execFile)("bash", ["-c", `exec </dev/null\n${text}`], { cwd, env, maxBuffer: 2 ** 26 })).stdout;

  const lines = linesOf(await readFile(path.join(project, `${script}.sh`), "utf8")).filter((line) => line[0] !== "#");
  const numbered = lines.map((line) => `echo '${stepMark}'\n${preludeTo(line)}\n${line}\necho $? >>~/codes`);
  const output = await bash(["exec 2>&1", ...numbered, crashing.end, "pwd >~/cwd"].join("\n"), project);
  const [codes = [], [cwd = ""] = []] = await Promise.all(
    ["codes", "cwd"].map(async (file) => linesOf(await readFile(path.join(home, file), "utf8"))),
  );
  const listed = async () => JSON.parse(await bash("belt ls --json", cwd)).machines;
  const steps = lines.map((line, index) => `${codes[index]} ${line}`);
  const [, ...printed] = output.split(stepMark);
  const opened = made.move();
  return {
    steps,
    outputs: steps.map((step, index) => `${step}${printed[index]}`),
    endState: async () => [
      ...(await listed()).map(({ name, group, size, state }) => `machine ${name} ${group} ${size} ${state}`),
      ...linesOf(await bash(swarmState, cwd)),
    ],
    volumes: async () => {
      const running = (await listed()).filter(({ state }) => state === "running");
      const commands = running.map(({ name }) => `belt --host ${name} docker volume ls --quiet`);
      return linesOf(await bash(commands.join(" && "), cwd));
    },
    taskErrors: () => bash(taskErrors, cwd).catch(String),
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}

async function install(checkout: string, home: string): Promise<void> {
  await Promise.all(["bin", "node_modules"].map((folder) => mkdir(path.join(home, folder))));
  await symlink(checkout, path.join(home, "node_modules/beltkit"));
  await symlink(process.execPath, path.join(home, "bin/node"));
  await symlink(path.join(import.meta.dirname, "checks.sh"), path.join(home, "checks.sh"));
  const belt = `#!/bin/sh\nexec node ~/node_modules/beltkit/dist/bin.js "$@"\n`;
  await writeFile(path.join(home, "bin/belt"), belt, { mode: 0o755 });
}

function linesOf(text: string): string[] {
  return text.split("\n").flatMap((line) => line.trim() || []);
}
