import { z } from "zod";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { untilNextLook } from "../cloud/together.ts";
import type { Machine, PowerControl, ResizeControl } from "../provider.ts";
import { codeOf } from "./api/codes.ts";
import type { Cloud } from "./cloud.ts";
import type { Instance } from "./instances.ts";
import { isAlive } from "./map.ts";
import { instanceType } from "./sizes.ts";

type StateName = Instance["State"]["Name"];

/** How long a power change may take, and how often to check. EC2 itself forces the power-off after some minutes. */
const withinMs = 15 * 60_000;
const lookEveryMs = 4000;
/** How often to try if the instance is busy with another action. */
const attempts = 12;
const pauseMs = 5000;
/** A reboot does not show in the state: after this long, an instance that responds is shutting down. */
const rebootMs = 10_000;

/** Power control of instances. A stopped one costs only its disk, and has a new public address afterwards. */
export function openPower(cloud: Cloud): PowerControl {
  return {
    start: (machine, signal) => powerOn(cloud, machine, signal),
    stop: (machine, signal) => powerOff(cloud, machine, signal),
    restart: (machine, signal) => restart(cloud, machine, signal),
  };
}

/** Starts an instance; does nothing if it runs. */
export async function powerOn(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<void> {
  const state = await stateOf(cloud, machine, signal);
  if (state === "stopping") await untilState(cloud, machine, "stopped", signal);
  if (state === "running") return;
  if (state !== "pending") await whenFree(cloud, signal, () => cloud.bulk.act("StartInstances", machine, signal));
  await untilState(cloud, machine, "running", signal);
}

/** Stops an instance cleanly; does nothing if it is stopped. */
export async function powerOff(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<void> {
  const state = await stateOf(cloud, machine, signal);
  if (state === "stopped") return;
  if (state === "pending") await untilState(cloud, machine, "running", signal);
  if (state !== "stopping") await whenFree(cloud, signal, () => cloud.bulk.act("StopInstances", machine, signal));
  await untilState(cloud, machine, "stopped", signal);
}

/** The current instance of a machine. @throws BeltError `machine.missing`. */
export async function mustFind({ bulk }: Cloud, machine: Machine, signal: AbortSignal): Promise<Instance> {
  const instance = await bulk.look(machine, signal);
  if (instance && isAlive(instance)) return instance;
  throw new BeltError("machine.missing", `the instance of ${machine.name} is gone`, {
    hint: "If the cluster file names it, recreate it with: belt up",
  });
}

/** Changes an instance; waits if it is busy with another action. */
export async function whenFree(
  { clock }: Pick<Cloud, "clock">,
  signal: AbortSignal,
  work: () => Promise<unknown>,
): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      await work();
      return;
    } catch (error) {
      signal.throwIfAborted();
      const isBusy = /^Incorrect(Instance)?State$/.test(codeOf(error) ?? "");
      if (attempt >= attempts || !isBeltError(error) || !isBusy) throw error;
      await clock.sleep(pauseMs, signal);
    }
  }
}

/** Keeps the public address, unlike a stop and start; starts an instance that is stopped. */
async function restart(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<void> {
  const state = await stateOf(cloud, machine, signal);
  if (state !== "running") return await powerOn(cloud, machine, signal);
  await whenFree(cloud, signal, () => cloud.bulk.act("RebootInstances", machine, signal));
  await cloud.clock.sleep(rebootMs, signal);
}

async function stateOf(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<StateName> {
  return (await mustFind(cloud, machine, signal)).State.Name;
}

async function untilState(cloud: Cloud, machine: Machine, wanted: StateName, signal: AbortSignal): Promise<void> {
  for (const until = cloud.clock.elapsed() + withinMs; ; ) {
    if ((await stateOf(cloud, machine, signal)) === wanted) return;
    if (cloud.clock.elapsed() >= until)
      throw new BeltError(
        "timeout",
        `the instance of ${machine.name} is not ${wanted} after ${withinMs / 60_000} minutes`,
        {
          hint: "The host keeps working on it. Run the same command again.",
        },
      );
    await untilNextLook(cloud.clock, lookEveryMs, signal);
  }
}

/** An instance's type can change only while it is stopped. */
export function openResize(cloud: Cloud): ResizeControl {
  return {
    restarts: true,
    resize: async (machine, size, signal) => {
      const type = instanceType(size);
      const wasOn = machine.state.kind === "running";
      if ((await mustFind(cloud, machine, signal)).InstanceType !== type) {
        await powerOff(cloud, machine, signal);
        const about = { doing: `resize ${machine.name} to ${type}`, action: "ModifyInstanceAttribute" };
        const input = { InstanceId: machine.id, InstanceType: { Value: type } };
        const change = () =>
          cloud.client.call(z.unknown(), (ec2, options) => ec2.modifyInstanceAttribute(input, options), about, signal);
        await whenFree(cloud, signal, change).catch(async (error: unknown) => {
          // Power the machine back on even if the size is not available.
          if (!signal.aborted && wasOn) await powerOn(cloud, machine, signal);
          throw error;
        });
      }
      if (wasOn) await powerOn(cloud, machine, signal);
    },
  };
}
