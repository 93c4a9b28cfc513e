import { BeltError, isBeltError } from "../../util/errors.ts";
import { goesOff, machineMissing, withResize, withRestart } from "../cloud/power.ts";
import { retryWhile, waitForAction } from "../cloud/waits.ts";
import type { Machine, PowerControl } from "../provider.ts";
import type { DropletCall } from "./api/client.ts";
import { isBusy } from "./api/errors.ts";
import type { Cloud } from "./cloud.ts";
import { type Action, actionSchema, type Droplet } from "./droplets.ts";
import { sizeSlug } from "./options.ts";

/** An action on a droplet. */
interface DropletAction {
  /** The end of "DigitalOcean could not …": `power on node1`. */
  readonly doing: string;
  readonly begin: DropletCall;
  /** Five minutes by default. */
  readonly timeoutMs?: number;
}

const resizeMs = 20 * 60_000;
/** How often an action is started, and the pause before it is started again. */
const attempts = 12;
const pauseMs = 5000;

const isOn = ({ status }: Droplet): boolean => status === "active";
const isOff = ({ status }: Droplet): boolean => status === "off";

/**
 * Power control of droplets: a clean shutdown if the operating system responds, otherwise a hard power-off. In a resize, the disk
 * keeps its size, so that the droplet can go back to the old size.
 */
export function openPower(cloud: Cloud): ReturnType<typeof withResize> {
  const switches: Pick<PowerControl, "start" | "stop"> = {
    start: (machine, signal) =>
      reach(
        cloud,
        machine,
        isOn,
        { doing: `power on ${machine.name}`, begin: (sdk, id) => sdk.powerOnDroplet(id) },
        signal,
      ),
    stop: async (machine, signal) => {
      if (await shutDown(cloud, machine, signal)) return;
      const doing = `power off ${machine.name}`;
      await reach(cloud, machine, isOff, { doing, begin: (sdk, id) => sdk.powerOffDroplet(id) }, signal);
    },
  };
  const power = withRestart(switches, (machine, signal) =>
    actWhenFree(
      cloud,
      machine,
      { doing: `restart ${machine.name}`, begin: (sdk, id) => sdk.rebootDroplet(id) },
      signal,
    ),
  );
  return withResize(power, async (machine, size, signal) => {
    const slug = sizeSlug(size);
    const hasIt = ({ size_slug }: Droplet): boolean => size_slug === slug;
    if (hasIt(await mustFind(cloud, machine, signal))) return undefined;
    const begin: DropletCall = (sdk, id) => sdk.resizeDroplet(id, false, slug);
    return () =>
      reach(cloud, machine, hasIt, { doing: `resize ${machine.name} to ${slug}`, begin, timeoutMs: resizeMs }, signal);
  });
}

/** Asks the operating system to shut down; resolves with whether the droplet is off. */
async function shutDown(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<boolean> {
  const isDown = async () => isOff(await mustFind(cloud, machine, signal));
  if (await isDown()) return true;
  try {
    const doing = `shut down ${machine.name}`;
    await actWhenFree(cloud, machine, { doing, begin: (sdk, id) => sdk.shutdownDroplet(id) }, signal);
  } catch {
    signal.throwIfAborted();
    return await isDown(); // if not, the hard power-off follows, and reports the problem if it persists
  }
  return await goesOff(cloud.clock, signal, isDown);
}

/**
 * Repeats an action until the droplet is in the desired state. The droplet is checked before each action, in case a call with a lost
 * reply, or someone else, already did it. If the droplet is busy, waits for it.
 *
 * @throws BeltError `machine.missing`, `machine.failed`; the last refusal.
 */
async function reach(
  cloud: Cloud,
  machine: Machine,
  isReached: (droplet: Droplet) => boolean,
  action: DropletAction,
  signal: AbortSignal,
): Promise<void> {
  for (let attempt = 1; !isReached(await mustFind(cloud, machine, signal)); attempt += 1) {
    if (attempt > attempts)
      throw new BeltError("machine.failed", `DigitalOcean could not ${action.doing}`, {
        hint: "Check the droplet's recovery console at https://cloud.digitalocean.com/droplets, then run the same command again.",
      });
    await act(cloud, machine, action, signal).catch(async (error: unknown) => {
      if (attempt >= attempts || !isBeltError(error) || !error.retryable) throw error;
      await cloud.clock.sleep(pauseMs, signal);
    });
  }
}

/** Starts an action and waits until it completes or fails. @throws BeltError also if it takes too long. */
async function act(
  { client, clock, actions }: Cloud,
  machine: Machine,
  { doing, begin, timeoutMs = 5 * 60_000 }: DropletAction,
  signal: AbortSignal,
): Promise<Action["status"]> {
  const about = { doing, scope: "droplet:update" };
  const { id } = await client.change(
    actionSchema,
    (sdk) => begin(sdk.dropletActions, Number(machine.id)),
    about,
    signal,
  );
  return await waitForAction(clock, { cloud: "DigitalOcean", doing, timeoutMs, everyMs: 3000 }, signal, async () => {
    const status = (await actions.query({ dropletId: machine.id, id, doing }, signal))?.status;
    return status !== "in-progress" && status;
  });
}

function actWhenFree(
  cloud: Cloud,
  machine: Machine,
  action: DropletAction,
  signal: AbortSignal,
): Promise<Action["status"]> {
  return retryWhile(isBusy, cloud.clock, signal, () => act(cloud, machine, action, signal));
}

/** The droplet of a machine as it is now. @throws BeltError `machine.missing`. */
async function mustFind({ lookup }: Cloud, machine: Machine, signal: AbortSignal): Promise<Droplet> {
  const droplet = await lookup.query(machine, signal);
  if (droplet) return droplet;
  throw machineMissing(`the droplet of ${machine.name} no longer exists`);
}
