import { randomBytes } from "node:crypto";
import type { Belt } from "./belt.ts";
import { mount, nextSizeOf, writeClusterFile, writeStackFile } from "./files.ts";
import { type ListedMachine, listDisks, listServices, readyMachines } from "./listings.ts";
import type { TestOptions } from "./options.ts";
import type { Step } from "./outcomes.ts";
import { untilAnswered } from "./requests.ts";
import { openSite, type Site } from "./site.ts";
import { say } from "./terminal.ts";

interface Run {
  readonly site: Site;
  readonly options: TestOptions;
  readonly belt: Belt;
  /** What only this run's service answers, and only its disk holds. */
  readonly word: string;
}

const stack = "test";

/** The life of the cluster, from `up` to the restore. */
export function stepsOf(site: Site, options: TestOptions, belt: Belt): readonly Step[] {
  const run: Run = { site, options, belt, word: randomBytes(6).toString("hex") };
  return [
    { title: "up", limitMinutes: 30, run: (signal) => up(run, signal) },
    { title: "deploy", limitMinutes: 15, run: (signal) => deploy(run, signal) },
    { title: "request through the balancer", limitMinutes: 10, run: (signal) => request(run, signal) },
    { title: "scale up", limitMinutes: 25, run: (signal) => scale(run, 2, signal) },
    { title: "scale down", limitMinutes: 20, run: (signal) => scale(run, 1, signal) },
    { title: "replace a machine with a disk", limitMinutes: 30, run: (signal) => replace(run, signal) },
    { title: "back up", limitMinutes: 10, run: (signal) => backUp(run, signal) },
    { title: "restore", limitMinutes: 30, run: (signal) => restore(run, signal) },
  ];
}

async function up({ site, options, belt }: Run, signal: AbortSignal): Promise<string> {
  await writeClusterFile(site, options, { machines: "node1" });
  await belt(["up", "--yes"], signal);
  const machines = await readyMachines(belt, signal);
  const { size, region, image, node } = named(machines, "mg1");
  named(machines, "node1");
  // A cloud that stores something in another form than belt sent would be changed by every up.
  await belt(["plan", "--detailed-exit-code"], signal);
  return `${machines.length} machines of ${size} in ${region}, with ${image} and Docker Engine ${node?.engineVersion}`;
}

async function deploy({ site, options, belt, word }: Run, signal: AbortSignal): Promise<string> {
  const { image, imageFile } = options;
  await writeStackFile(site, image, word);
  if (imageFile !== undefined) await belt(["push", image, "--input", imageFile], signal);
  const resolve = imageFile === undefined ? "always" : "never";
  await belt(["stack", "deploy", "-c", "stack.yml", "--resolve-image", resolve, stack], signal);
  const [service] = await listServices(belt, signal);
  if (service?.ready !== 1) throw new Error(`the service has ${service?.ready ?? 0} ready tasks instead of one`);
  return `${service.name} runs`;
}

/** Each worker must answer at the balancer's address. */
async function request({ belt, word }: Run, signal: AbortSignal): Promise<string> {
  const names = (await workersOf(belt, signal)).map(({ name }) => name);
  const [host] = (await belt(["ip", "balancer"], signal)).split("\n");
  if (!host || names.length === 0) throw new Error("the balancer has no address, or the cluster no worker");
  const answers = names.map((name) => `${word} ${name}`);
  await untilAnswered(host, answers, signal);
  return `${names.join(" and ")} answered through the balancer`;
}

async function scale(run: Run, count: number, signal: AbortSignal): Promise<string> {
  await run.belt(["scale", `workers=${count}`, "--yes"], signal);
  const { length } = await workersOf(run.belt, signal);
  if (length !== count) throw new Error(`the provider lists ${length} workers instead of ${count}`);
  return await request(run, signal);
}

async function replace(run: Run, signal: AbortSignal): Promise<string> {
  const { site, options, belt, word } = run;
  const [worker] = await workersOf(belt, signal);
  if (!worker) throw new Error("the cluster has no worker");
  const { name } = worker;
  const onDisk = (script: string) =>
    belt(["ssh", name, "--sudo", "--", `mountpoint -q ${mount} && cd ${mount} && ${script}`], signal);
  await onDisk(`echo ${word} >word && sync`);

  // The worker may have got the next size already, as a fallback.
  const size = nextSizeOf(options);
  const isResized = size !== undefined && (options.plugin.sizeOf?.(size) ?? size) !== worker.size;
  if (isResized) await writeClusterFile(site, options, { machines: name, size });
  else await belt(["rm", name, "--no-file", "--yes"], signal);
  await belt(["up", "--yes", "--allow-remove"], signal);

  const successor = named(await readyMachines(belt, signal), name);
  if (successor.id === worker.id) throw new Error(`${name} is still the same machine`);
  const disks = (await listDisks(belt, signal)).filter(({ machine }) => machine === name);
  if (disks.length !== 1 || disks[0]?.attachedTo !== successor.id)
    throw new Error(`the new ${name} does not hold the one disk of its name: ${JSON.stringify(disks)}`);
  const read = await onDisk("cat word");
  if (read !== word) throw new Error(`the new ${name} read "${read}" from its disk instead of "${word}"`);
  await request(run, signal);
  const how = isResized ? `replaced by one of ${successor.size}` : "removed and created again";
  return `${name} was ${how}, which read the file on its disk and answered through the balancer`;
}

async function backUp({ belt }: Run, signal: AbortSignal): Promise<string> {
  await belt(["backup", "--to", "backup.age", "--yes"], signal);
  const { checked } = JSON.parse(await belt(["backup", "verify", "backup.age", "--json"], signal));
  if (checked !== "engine") throw new Error(`belt checked only the backup's ${checked}`);
  return "an engine loaded the backup";
}

async function restore(run: Run, signal: AbortSignal): Promise<string> {
  const { site, belt } = run;
  // A worker keeps its containers without a manager, and would answer whatever the restore does.
  await belt(["stack", "rm", stack, "--yes"], signal);
  if ((await listServices(belt, signal)).length > 0) throw new Error("the service is still there after its removal");
  await destroyAtProvider(site, "mg1", signal);
  await belt(["restore", "backup.age", "--steady", "10s", "--yes"], signal);
  const [service] = await listServices(belt, signal);
  if (!service) throw new Error("the restored swarm has no service");
  return `the service and mg1 were removed; a new mg1 has ${service.name}, and ${await request(run, signal)}`;
}

/** As from the cloud's console: belt itself refuses to remove the last manager. */
async function destroyAtProvider(site: Site, name: string, signal: AbortSignal): Promise<void> {
  say(`  destroying ${name} at the provider`);
  await using cluster = await openSite(site);
  const provider = await cluster.provider();
  const machines = (await provider.list(cluster.id, signal)).filter((machine) => machine.name === name);
  const [outcome] = await provider.remove(machines, signal);
  if (outcome?.kind !== "removed") throw outcome?.error ?? new Error(`the provider does not list ${name}`);
}

async function workersOf(belt: Belt, signal: AbortSignal): Promise<readonly ListedMachine[]> {
  return (await readyMachines(belt, signal)).filter(({ group }) => group === "workers");
}

function named(machines: readonly ListedMachine[], name: string): ListedMachine {
  const machine = machines.find((one) => one.name === name);
  if (!machine) throw new Error(`the provider does not list ${name}`);
  return machine;
}
