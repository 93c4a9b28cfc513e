import { BeltError } from "../../util/errors.ts";
import { hasCode } from "../cloud/api/fault.ts";
import { machineMissing, withResize } from "../cloud/power.ts";
import { pollInStep, retryWhile } from "../cloud/waits.ts";
import type { Machine, PowerControl } from "../provider.ts";
import type { Cloud } from "./cloud.ts";
import type { Instance } from "./instances.ts";
import { isAlive } from "./map.ts";
import { instanceType } from "./options.ts";

type StateName = Instance["State"]["Name"];

/** How long a power change may take, and how often to check. EC2 itself forces the power-off after some minutes. */
const powerWait = { ms: 15 * 60_000, everyMs: 4000 };
/** A reboot does not show in the state: after this long, an instance that responds is shutting down. */
const rebootMs = 10_000;

/** Power control of instances. A stopped one costs only its disk, and has a new public address afterwards; a restart keeps it. */
export function openPower(cloud: Cloud): ReturnType<typeof withResize> {
  const { bulk, client, clock } = cloud;
  const power: PowerControl = {
    start: async (machine, signal) => {
      const state = await stateOf(cloud, machine, signal);
      if (state === "running") return;
      if (state === "stopping") await untilState(cloud, machine, "stopped", signal);
      if (state !== "pending") await retryWhile(isBusy, clock, signal, () => bulk.act("start", machine, signal));
      await untilState(cloud, machine, "running", signal);
    },
    stop: async (machine, signal) => {
      const state = await stateOf(cloud, machine, signal);
      if (state === "stopped") return;
      if (state === "pending") await untilState(cloud, machine, "running", signal);
      if (state !== "stopping") await retryWhile(isBusy, clock, signal, () => bulk.act("stop", machine, signal));
      await untilState(cloud, machine, "stopped", signal);
    },
    restart: async (machine, signal) => {
      if ((await stateOf(cloud, machine, signal)) !== "running") return await power.start(machine, signal);
      await retryWhile(isBusy, clock, signal, () => bulk.act("restart", machine, signal));
      await clock.sleep(rebootMs, signal);
    },
  };
  return withResize(power, async (machine, size, signal) => {
    const type = instanceType(size);
    if ((await mustFind(cloud, machine, signal)).InstanceType === type) return undefined;
    const input = { InstanceId: machine.id, InstanceType: { Value: type } };
    const change = () => client.change("modifyInstanceAttribute", input, `resize ${machine.name} to ${type}`, signal);
    return () => retryWhile(isBusy, clock, signal, change);
  });
}

/** Whether an instance is still busy with another action. */
function isBusy(error: unknown): boolean {
  return hasCode(error, /^Incorrect(Instance)?State$/);
}

/** The current instance of a machine. @throws BeltError `machine.missing`. */
async function mustFind({ bulk }: Cloud, machine: Machine, signal: AbortSignal): Promise<Instance> {
  const instance = await bulk.lookup.query(machine, signal);
  if (instance && isAlive(instance)) return instance;
  throw machineMissing(`the EC2 instance of ${machine.name} no longer exists`);
}

async function stateOf(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<StateName> {
  return (await mustFind(cloud, machine, signal)).State.Name;
}

async function untilState(cloud: Cloud, machine: Machine, desired: StateName, signal: AbortSignal): Promise<void> {
  const isReached = async () => (await stateOf(cloud, machine, signal)) === desired;
  if (await pollInStep(cloud.clock, powerWait, signal, isReached)) return;
  const message = `the instance of ${machine.name} is still not ${desired} after ${powerWait.ms / 60_000} minutes`;
  throw new BeltError("timeout", message, { hint: "EC2 may still finish the action. Run the same command again." });
}
