import { BeltError } from "../../util/errors.ts";
import { untilNextLook } from "../cloud/together.ts";
import type { Machine, PowerControl, ResizeControl } from "../provider.ts";
import type { Begun, Client } from "./api/client.ts";
import type { Cloud } from "./cloud.ts";
import type { PlacedVm, Power, VmPlace } from "./vms.ts";

/** How long a power change may take, and how often to check. */
const withinMs = 15 * 60_000;
const lookEveryMs = 5000;

/** Power control of machines. A stopped one is deallocated: it keeps its disk and addresses, and costs nothing else. */
export function openPower(cloud: Cloud): PowerControl {
  return {
    start: (machine, signal) => powerOn(cloud, machine, signal),
    stop: (machine, signal) => powerOff(cloud, machine, signal),
    restart: async (machine, signal) => {
      const vm = await mustFind(cloud, machine, signal);
      if ((await powerOf(cloud, vm, signal)) === "off") return await powerOn(cloud, machine, signal);
      // A machine that restarts may be shown as running all the time: only the operation tells when it has.
      await (await begin(cloud, vm, "restart", signal)).end(signal);
    },
  };
}

/** Powers a machine on; does nothing if it is on. */
export async function powerOn(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<void> {
  await reach(cloud, machine, { verb: "start", power: "on" }, signal);
}

/** Powers a machine off; does nothing if it is off. */
export async function powerOff(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<void> {
  await reach(cloud, machine, { verb: "deallocate", power: "off" }, signal);
}

/** The current virtual machine of a machine. @throws BeltError `machine.missing`, also if a newer machine has its name. */
export async function mustFind({ looks }: Cloud, machine: Machine, signal: AbortSignal): Promise<PlacedVm> {
  const vm = await looks.vms.ask(machine, signal);
  if (vm) return vm;
  throw new BeltError("machine.missing", `the machine ${machine.name} is gone from Azure`, {
    hint: "If the cluster file names it, recreate it with: belt up",
  });
}

interface Goal {
  readonly verb: "start" | "deallocate";
  readonly power: Power;
}

/** Azure has no call for several machines, but one list shows the power of all. */
async function reach(cloud: Cloud, machine: Machine, goal: Goal, signal: AbortSignal): Promise<void> {
  const { clock, looks, inventory } = cloud;
  const vm = await mustFind(cloud, machine, signal);
  if ((await powerOf(cloud, vm, signal)) === goal.power) return;
  const begun = await begin(cloud, vm, goal.verb, signal);
  for (const until = clock.elapsed() + withinMs; ; ) {
    await untilNextLook(clock, lookEveryMs, signal);
    const status = await looks.statuses.ask(vm, signal);
    if (!status?.isChanging) {
      // If it is over and did not help, the operation knows why; or the list is late.
      if (status?.power !== goal.power) await begun.end(signal);
      break;
    }
    if (clock.elapsed() >= until) throw tooSlow(words[goal.verb](machine.name));
  }
  inventory.notePower(machine, goal.power);
}

async function powerOf({ looks }: Cloud, vm: PlacedVm, signal: AbortSignal): Promise<Power | undefined> {
  return (await looks.statuses.ask(vm, signal))?.power;
}

type CliCommand = Goal["verb"] | "restart";

async function begin(
  { client }: Cloud,
  { resourceGroup, name }: PlacedVm,
  verb: CliCommand,
  signal: AbortSignal,
): Promise<Begun> {
  const about = { doing: words[verb](name), action: `Microsoft.Compute/virtualMachines/${verb}/action` };
  const work: Parameters<Client["begin"]>[1] = ({ compute }, options) =>
    compute.virtualMachines[verb](resourceGroup, name, options);
  return await client.begin("write", work, about, signal);
}

const words: Readonly<Record<CliCommand, (name: string) => string>> = {
  start: (name) => `power on ${name}`,
  deallocate: (name) => `power off ${name}`,
  restart: (name) => `restart ${name}`,
};

function tooSlow(doing: string): BeltError {
  return new BeltError("timeout", `Azure did not ${doing} within ${withinMs / 60_000} minutes`, {
    hint: "It keeps working on it. Run the same command again.",
  });
}

/** A machine is resized while it is off: then every size is possible, not only those of its current hardware. */
export function openResize(cloud: Cloud): ResizeControl {
  return {
    restarts: true,
    resize: async (machine, size, signal) => {
      const vm = await mustFind(cloud, machine, signal);
      if (vm.hardwareProfile.vmSize.toLowerCase() !== size.toLowerCase()) {
        await powerOff(cloud, machine, signal);
        await changeSize(cloud, vm, size, signal).catch(async (error: unknown) => {
          // Power the machine back on even if the size is not available.
          if (!signal.aborted) await startAgain(cloud, machine, signal);
          throw error;
        });
      }
      await startAgain(cloud, machine, signal);
    },
  };
}

async function startAgain(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<void> {
  if (machine.state.kind === "running") await powerOn(cloud, machine, signal);
}

async function changeSize(
  { client }: Cloud,
  { resourceGroup, name }: VmPlace,
  vmSize: string,
  signal: AbortSignal,
): Promise<void> {
  const about = { doing: `resize ${name} to ${vmSize}`, action: "Microsoft.Compute/virtualMachines/write" };
  const begun = await client.begin(
    "write",
    ({ compute }, options) =>
      compute.virtualMachines.update(resourceGroup, name, { hardwareProfile: { vmSize } }, options),
    about,
    signal,
  );
  await begun.end(signal);
}
