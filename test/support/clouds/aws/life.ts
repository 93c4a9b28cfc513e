import { type Following, follow } from "../behind.ts";
import { elasticOf } from "./addresses.ts";
import { images } from "./catalog.ts";
import { type Account, type Instance, nextId } from "./state.ts";

/** How long a terminated instance is still shown. */
const shownMs = 3_600_000;
/** Why an instance is stopped or terminated, if a call asked for that. */
const byUser = {
  code: "Client.UserInitiatedShutdown",
  message: "Client.UserInitiatedShutdown: User initiated shutdown",
};

/** Begins the life of an instance that was accepted. */
export function beginLife(account: Account, instance: Instance): void {
  const { timings, hosts, agenda } = account;
  account.instances.set(instance.id, instance);
  const fate = account.fateOf(instance);
  const vpc = account.vpcs.get(instance.vpcId);
  const key = account.keys.get(instance.keyName ?? "");
  const image = images.find(({ id }) => id === instance.imageId)?.name ?? "";
  const machine = {
    id: instance.id,
    name: instance.id,
    image,
    size: instance.type,
    network: { id: instance.vpcId, range: vpc?.range ?? "" },
    metaData: { "ami-launch-index": instance.launchIndex },
    user: image.startsWith("debian-") ? "admin" : "ubuntu",
    hasPublicAddress: instance.hasPublicAddress,
    authorizedKeys: key ? [key.publicKey] : [],
  };
  const work =
    fate === "well" || fate === "frozen"
      ? follow(account.underWay, instance, () => hosts.start(machine, instance.userData))
      : undefined;
  if (fate === "stuck") return;
  agenda.after(timings.runningMs, () => {
    if (fate === "fails") return failAtLaunch(account, instance);
    whenDone(account, work, () => {
      if (instance.state !== "pending") return;
      instance.state = "running";
      instance.publicFromMs = agenda.nowMs() + timings.publicMs;
    });
  });
}

/** Changes the power of an instance, which takes its time. */
export function changePower(account: Account, instance: Instance, to: "running" | "stopped"): void {
  const { timings, hosts, agenda } = account;
  instance.state = to === "running" ? "pending" : "stopping";
  instance.reason = to === "running" ? undefined : byUser;
  if (to === "running") instance.launchedMs = agenda.nowMs();
  const work = follow(account.underWay, instance, async () => {
    if (to === "stopped") return await hosts.stop(instance.id, "orderly");
    await hosts.readdress(instance.id); // only an elastic address would stay
    await hosts.restart(instance.id);
  });
  agenda.after(timings.powerMs, () =>
    whenDone(account, work, () => {
      if (instance.state !== "pending" && instance.state !== "stopping") return;
      instance.state = to;
      instance.publicFromMs = to === "running" ? agenda.nowMs() + timings.publicMs : Number.POSITIVE_INFINITY;
    }),
  );
}

/** Restarts an instance: no state shows it. A frozen one is reset after four minutes. */
export function reboot(account: Account, instance: Instance): void {
  const { hosts, agenda } = account;
  const again = (how: "orderly" | "plug"): void => {
    follow(account.underWay, instance, async () => {
      await hosts.stop(instance.id, how);
      await hosts.restart(instance.id);
    });
  };
  if (account.fateOf(instance) === "frozen") agenda.after(4 * 60_000, () => again("plug"));
  else again("orderly");
}

/** Ends an instance. It wears its groups and lives in its subnet until it is terminated, and is shown for an hour more. */
export function terminate(account: Account, instance: Instance): void {
  if (instance.state === "terminated" || instance.state === "shutting-down") return;
  instance.state = "shutting-down";
  instance.reason = byUser;
  const work = follow(account.underWay, instance, () => account.hosts.remove(instance.id));
  account.agenda.after(account.timings.terminatedMs, () => whenDone(account, work, () => bury(account, instance)));
}

/** The id of a new instance. */
export function nextInstanceId(account: Account): string {
  return nextId(account, "i");
}

function failAtLaunch(account: Account, instance: Instance): void {
  instance.reason = { code: "Server.InternalError", message: "Server.InternalError: Internal error on launch" };
  bury(account, instance);
}

function bury(account: Account, instance: Instance): void {
  instance.state = "terminated";
  const elastic = elasticOf(account, instance.id);
  if (elastic) elastic.instanceId = undefined;
  instance.goneMs = account.agenda.nowMs() + shownMs;
}

function whenDone(account: Account, work: Following | undefined, then: () => void): void {
  if (work?.kind === "pending") {
    account.agenda.again(() => whenDone(account, work, then));
    return;
  }
  if (work?.kind === "failed") account.failures.push(work.error);
  then();
}
