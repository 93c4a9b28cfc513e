import { BeltError, isBeltError } from "../../util/errors.ts";
import { answerOf, mayHaveHappened } from "../cloud/api/fault.ts";
import { asProblem } from "../cloud/check.ts";
import { waitForAction } from "../cloud/waits.ts";
import type { Machine, Problem, Provider } from "../provider.ts";
import { isConflict } from "./api/errors.ts";
import { type Cloud, mustFind } from "./cloud.ts";
import { metadataOf } from "./marks.ts";
import { computeShortages } from "./quotas.ts";
import { faultIn, type Server, serverPath } from "./servers.ts";

/** A state of a server, and the way there. */
interface Goal {
  /** The end of "OpenStack did not …": `start node1`. */
  readonly doing: string;
  /** The body of the next action; `undefined` once the goal is reached. */
  next(server: Server, accepted: number): object | undefined;
  /** Five minutes by default. */
  readonly timeoutMs?: number;
}

const hardReboot = { reboot: { type: "HARD" } };
const confirmResize = { confirmResize: null };

/** What brings a server of each status back. Others than belt, such as a hoster's billing, may have put it there. */
const waking: Readonly<Record<string, object>> = {
  SHUTOFF: { "os-start": null },
  PAUSED: { unpause: null },
  SUSPENDED: { resume: null },
  SHELVED: { unshelve: null },
  SHELVED_OFFLOADED: { unshelve: null },
  VERIFY_RESIZE: confirmResize,
};

/** Nova itself asks the operating system to shut down, and cuts the power if it does not. Servers keep their addresses. */
export function openPower(cloud: Cloud): Required<Pick<Provider, "power" | "resize">> {
  const wake = ({ status }: Server) => (status === "ACTIVE" ? undefined : (waking[status] ?? hardReboot));
  const isOff = ({ status }: Server): boolean => /^(SHUTOFF|SHELVED)/.test(status);
  return {
    power: {
      start: (machine, signal) => reach(cloud, machine, { doing: `start ${machine.name}`, next: wake }, signal),
      stop: (machine, signal) => {
        const next: Goal["next"] = (server) =>
          isOff(server) ? undefined : (waking[server.status] ?? { "os-stop": null });
        return reach(cloud, machine, { doing: `stop ${machine.name}`, next }, signal);
      },
      restart: (machine, signal) => {
        const next: Goal["next"] = (server, accepted) =>
          wake(server) ?? (accepted === 0 ? { reboot: { type: "SOFT" } } : undefined);
        return reach(cloud, machine, { doing: `restart ${machine.name}`, next }, signal);
      },
    },
    resize: {
      restarts: true,
      check: (machine, size, signal) => resizeProblem(cloud, machine, size, signal),
      resize: (machine, size, signal) => resize(cloud, machine, size, signal),
    },
  };
}

async function resizeProblem(
  cloud: Cloud,
  machine: Machine,
  size: string,
  signal: AbortSignal,
): Promise<Problem | undefined> {
  try {
    const [flavor, server] = await Promise.all([cloud.catalog.flavor(size, signal), mustFind(cloud, machine, signal)]);
    const { disk = 0, vcpus = 0, ram = 0 } = server.flavor;
    if (server.image !== "" && flavor.disk < disk)
      return {
        message: `the flavor ${flavor.name} has a disk of ${flavor.disk} GiB, but the disk of ${machine.name} has ${disk} and cannot shrink`,
        hint: "Choose a flavor with a disk that is at least as large, or replace the machine.",
      };
    const needs = { servers: 0, groups: 0, cores: flavor.vcpus - vcpus, mebibytes: flavor.ram - ram };
    return (await computeShortages(cloud.client, needs, signal))[0];
  } catch (error) {
    if (!isBeltError(error, "provider.refused")) throw error;
    return asProblem(error);
  }
}

/** Nova moves the server, and waits to be told that it may drop the old one. Without a host for the move, it silently changes nothing. */
async function resize(cloud: Cloud, machine: Machine, size: string, signal: AbortSignal): Promise<void> {
  const flavor = await cloud.catalog.flavor(size, signal);
  const doing = `resize ${machine.name} to ${flavor.name}`;
  const next: Goal["next"] = (server, accepted) => {
    if (server.status === "VERIFY_RESIZE") return confirmResize;
    if (server.flavor.original_name === flavor.name) return undefined;
    if (accepted === 0) return { resize: { flavorRef: flavor.id } };
    throw new BeltError("provider.capacity", `OpenStack did not ${doing}: the server has kept its flavor`, {
      hint: `The cloud may have no host for it. See why with: openstack server event list ${machine.id}`,
    });
  };
  await reach(cloud, machine, { doing, next, timeoutMs: 60 * 60_000 }, signal);
  const body = { metadata: metadataOf({ size, flavor: flavor.name }) };
  const call = { path: `${serverPath(machine.id)}/metadata`, body, doing: `note the size of ${machine.name}` };
  await cloud.client.change({ service: "compute", method: "POST", ...call, isRepeatable: true }, signal);
}

/**
 * Acts whenever the server is at rest, until it has reached the goal. It is read before each action, in case a call with a lost reply,
 * or somebody else, has done it.
 *
 * @throws BeltError `machine.missing`, `machine.failed`, `timeout`; the last refusal.
 */
async function reach(cloud: Cloud, machine: Machine, goal: Goal, signal: AbortSignal): Promise<void> {
  const { doing, next, timeoutMs = 5 * 60_000 } = goal;
  const action = { service: "compute", method: "POST", path: `${serverPath(machine.id)}/action`, doing } as const;
  let [accepted, failed, isLost] = [0, 0, false];
  const round = async (): Promise<boolean> => {
    const server = await mustFind(cloud, machine, signal);
    if (server["OS-EXT-STS:task_state"] || /^(BUILD|RESIZE|REVERT_RESIZE|MIGRATING)$/.test(server.status)) {
      if (isLost) [accepted, isLost] = [accepted + 1, false];
      return false;
    }
    if (accepted > 0 && server.status === "ERROR") throw failure(machine, doing, faultIn(server));
    const body = next(server, accepted);
    if (body === undefined) return true;
    // Nova confirms a resize in the background, and shows no task meanwhile.
    if (accepted > 3 && body !== confirmResize) throw failure(machine, doing, `its status is still ${server.status}`);
    try {
      await cloud.client.change({ ...action, body }, signal);
      accepted += 1;
    } catch (error) {
      if (body === confirmResize && answerOf(error)?.status === 400) return false;
      isLost = mayHaveHappened(error);
      failed += 1;
      if (failed > 3 || !(isLost || isConflict(error))) throw error;
    }
    return false;
  };
  if (!(await round()))
    await waitForAction(cloud.clock, { cloud: "OpenStack", doing, timeoutMs, everyMs: 2000 }, signal, round);
}

function failure({ id }: Machine, doing: string, reason: string): BeltError {
  return new BeltError("machine.failed", `OpenStack could not ${doing}: ${reason}`, {
    hint: `See what happened with openstack server event list ${id}, then run the same command again.`,
  });
}
