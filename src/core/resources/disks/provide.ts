import type { MachineSpec } from "../../../config/types.ts";
import type { Machine } from "../../../providers/provider.ts";
import type { DiskSpec } from "../../../providers/provider-spec.ts";
import { diskName } from "../../../providers/resources/disk-plan.ts";
import type { ResourceProblem } from "../../../providers/resources/resource.ts";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { poll } from "../../../util/async/wait.ts";
import { BeltError } from "../../../util/errors.ts";
import { randomUuid } from "../../../util/random.ts";
import { emit, type LiveCluster } from "../../context.ts";
import { optionsOf } from "../../desired.ts";
import { explainLoss } from "../../hosts/lost-disks.ts";
import { installTools } from "../../hosts/packages/install-tools.ts";
import { field, mustRunScript } from "../../hosts/steps/script.ts";
import { machinesIn } from "../../observe/observed.ts";
import { namesWith, type Proposal } from "../../plan/proposal.ts";
import type { PhaseResult } from "../../run/results.ts";
import type { Session } from "../../sessions.ts";
import { notePlaces } from "../keep.ts";
import { diskOf, disksAt } from "./find.ts";
import { surveyMounts } from "./mounts.ts";
import { formatScript, mountScript, surveyScript } from "./scripts.ts";

/** How long a provider may take to free the disk of a machine that is gone. */
const freeMs = 180_000;

const mountHint = "Choose another mount point, or clear that folder on the machine first.";

/** Gives a machine the disks of its name: created if need be, attached, formatted if new, mounted, and as large as the file says. */
export async function provideDisks(
  context: LiveCluster,
  session: Session,
  wishes: readonly DiskSpec[],
  signal: AbortSignal,
): Promise<PhaseResult> {
  await notePlaces(context, [{ place: { at: "provider", provider: session.machine.provider, key: "disks" } }]);
  let isChanged = false;
  for (const wish of wishes) if (await provide(context, session, wish, signal)) isChanged = true;
  const detail = wishes.map(({ name, mount }) => `disk ${name} on ${mount}`).join(", ");
  return { effect: isChanged ? "changed" : "unchanged", detail };
}

async function provide(context: LiveCluster, session: Session, wish: DiskSpec, signal: AbortSignal): Promise<boolean> {
  const { machine, connection } = session;
  const { name, sizeGiB, mount } = wish;
  const note = (message: string): void => emit(context, { event: "note", machine: machine.name, message });
  let isChanged = false;
  const change = <T>(message: string, work: () => Promise<T>): Promise<T> => {
    isChanged = true;
    note(message);
    return context.journal.around("share", machine.name, work);
  };
  const survey = await mustRunScript(connection, surveyScript(wish), signal);
  const obstacle = field(survey, "obstacle");
  if (obstacle)
    throw new BeltError("host.unfit", `${machine.name} cannot mount the disk ${name}: ${obstacle}`, {
      hint: mountHint,
    });
  if (field(survey, "unmounted") === "stale") {
    const { cause, fix } = explainLoss(machine.name, mount, "stale");
    throw new BeltError("host.unfit", `on ${machine.name}, ${cause}`, {
      hint: `Mount it again, which stops the engine and its tasks: ${fix}`,
    });
  }
  const packages = survey.get("lacks");
  if (packages) await installTools(context, session, { title: "install the tools for disks", packages }, signal);

  const { driver, found } = await untilFree(context, machine, wish, signal);
  const owner = { clusterId: context.id, clusterName: context.spec.name, machine: machine.name, name };
  const create = () => driver.create({ ...owner, sizeGiB, uuid: randomUuid() }, machine, signal);
  const made = found ?? (await change(`creating the disk ${name} of ${sizeGiB} GiB`, create));
  const attach = () => driver.attach(made, machine, signal);
  const paths = await (made.attachedTo === machine.id ? attach() : change(`attaching the disk ${name}`, attach));
  const disk = { ...made, attachedTo: machine.id };
  const prepare = async (): Promise<string> => {
    const fields = await mustRunScript(connection, formatScript(disk, paths), signal);
    if (disk.isNew) await driver.markUsed(disk, signal); // before the first mount, so a disk with the mark never has data
    return field(fields, "device");
  };
  const device = await (disk.isNew ? change(`formatting the new disk ${name}`, prepare) : prepare());
  if (disk.sizeGiB < sizeGiB)
    await change(`growing the disk ${name} to ${sizeGiB} GiB`, () =>
      driver.grow({ ...disk, isNew: false }, sizeGiB, signal),
    );
  const mounted = await mustRunScript(connection, mountScript(wish, disk.uuid, device), signal);
  if (mounted.has("small"))
    note(`the file system on ${mount} could not grow while it is mounted (${field(mounted, "small")})`);
  return isChanged || mounted.has("changed");
}

/** Finds a disk, and waits while another machine holds it. It is never taken from that machine, which may still write to it. */
async function untilFree(context: LiveCluster, machine: Machine, wish: DiskSpec, signal: AbortSignal) {
  const look = async () => {
    const at = await disksAt(context, machine.provider, signal);
    if (!at) throw new BeltError("usage.plugin", `the provider ${machine.provider} has no kind made by diskKind()`);
    return { driver: at.driver, found: diskOf(context, at.listed, machine.name, wish) };
  };
  let seen = await look();
  const isFree = (): boolean => (seen.found?.attachedTo ?? machine.id) === machine.id;
  const what = `the disk ${wish.name} of ${machine.name} is still attached to the machine ${seen.found?.attachedTo}`;
  const isFreeNow = async (): Promise<boolean> => {
    seen = await look();
    return isFree();
  };
  if (isFree() || (await poll(context.deps, { ms: freeMs, everyMs: 2_000, what }, signal, isFreeNow))) return seen;
  throw new BeltError("guard.data", what, {
    hint: "Unmount the disk there or stop that machine, and detach the disk at the provider. Then: belt up",
  });
}

/** What keeps machines from their disks: a fault, another region, and mount points that are taken. Changes nothing. */
export async function diskProblems(
  context: LiveCluster,
  { changes, machines, observed }: Proposal,
  signal: AbortSignal,
): Promise<readonly ResourceProblem[]> {
  const [existing, coming] = [machinesIn(observed), namesWith(changes, "create", "replace")];
  const wishes = context.spec.machines
    .filter(({ name }) => coming.has(name) || machines.some((one) => one.name === name))
    .flatMap((desired) => (desired.disks ?? []).map((wish) => ({ desired, wish })));
  const mounts =
    observed.mounts ??
    (await surveyMounts(
      context,
      machines.flatMap(({ name }) => existing.get(name) ?? []),
      signal,
    ));
  const results = await mapBounded(wishes, 8, async ({ desired, wish }): Promise<readonly ResourceProblem[]> => {
    const key = ["groups", desired.group, "disks", wish.name];
    const machine = existing.get(desired.name);
    const away = coming.has(desired.name) && (await whyAway(context, { desired, machine }, wish, signal));
    if (away) return [{ key, ...away }];
    // A machine that does not answer now is checked by its pipeline.
    const { obstacle } = mounts.find((one) => one.machine === desired.name && one.wish.name === wish.name) ?? {};
    return obstacle ? [{ key: [...key, "mount"], message: `on ${desired.name}, ${obstacle}`, hint: mountHint }] : [];
  });
  return results.flatMap((result) => {
    if (result.status === "rejected") throw result.reason;
    return result.value;
  });
}

async function whyAway(
  context: LiveCluster,
  { desired, machine }: { readonly desired: MachineSpec; readonly machine: Machine | undefined },
  wish: DiskSpec,
  signal: AbortSignal,
): Promise<Omit<ResourceProblem, "key"> | undefined> {
  const { listed = [] } = (await disksAt(context, desired.provider, signal)) ?? {};
  const disk = diskOf(context, listed, desired.name, wish);
  const stays = `the disk ${diskName({ machine: desired.name, name: wish.name })} cannot follow its machine`;
  if (disk?.fault) return { ...disk.fault, message: `${stays}: ${disk.fault.message}` };
  // A machine that is about to be replaced gets its disk first.
  const now = disk?.region ?? machine?.region;
  const { region } = (await context.fleet.open(desired.provider)).plugin.describe(optionsOf(context, desired));
  if (!now || !region || now === region) return undefined;
  return {
    message: `${stays} from ${now} to ${region}`,
    hint: "Add a machine of another name there, and copy the data to it.",
  };
}
