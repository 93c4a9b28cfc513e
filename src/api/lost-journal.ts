import path from "node:path";
import { changedSince } from "../config/templates.ts";
import type { ClusterSpec } from "../config/types.ts";
import { hostsOf } from "../core/desired.ts";
import { isFalseStart } from "../core/false-start.ts";
import { Fleet } from "../core/fleet.ts";
import { placeOf, registryFor } from "../core/plugins/registry-for.ts";
import type { Dependencies, SpecSource } from "../state/dependencies.ts";
import { type ClusterFolder, clusterFolder, type Home, makeHome } from "../state/home/home.ts";
import { openJournal } from "../state/journal/journal.ts";
import { journalVersion } from "../state/journal/records.ts";
import { sshKeyFile } from "../state/keys/keys.ts";
import { storedDescription } from "../state/stored-spec.ts";
import { BeltError } from "../util/errors.ts";
import { makeFolder, ownerOf } from "../util/fs/files.ts";

/** The cluster to find again, with its id if the providers have several of that name. */
export interface LostCluster {
  readonly spec: ClusterSpec;
  readonly source: SpecSource;
  readonly id: string | undefined;
}

/**
 * Restores the id of a cluster whose journal was lost, from its providers' machines with this cluster name. A journal that has an
 * id is left alone, unless it is a false start and another id is given.
 *
 * @throws BeltError `state.lost` if there is no such cluster, `usage.invalid` if there are several and no id was given,
 *   `state.foreign` if nothing but the name says that it is this folder's, and no id was given.
 */
export async function findLostId(
  home: Home,
  { spec, source, id }: LostCluster,
  deps: Dependencies,
  signal: AbortSignal,
): Promise<void> {
  const folder = clusterFolder(home, spec.name);
  const lines = deps.store.journal(folder.journal);
  const before = await openJournal(lines, deps.clock);
  const isReplaced = id !== undefined && id !== before.state.clusterId && (await isFalseStart(folder, before.state));
  if (before.state.clusterId !== undefined && !isReplaced) return;
  const found = await idsOf({ spec, source }, folder, deps, signal);
  const [only, ...others] = id === undefined ? found : found.filter((one) => one === id);
  if (only === undefined) throw nothingFound(spec, id);
  if (others.length > 0)
    throw new BeltError("usage.invalid", `there are ${found.length} clusters named ${spec.name}: ${found.join(", ")}`, {
      reason: "ambiguous",
      hint: `Choose one: belt refresh --id ${only}`,
    });
  if (id === undefined && (await ownerOf(sshKeyFile(folder))) === undefined) throw onlyNamed(spec, only);
  await makeHome(home);
  await makeFolder(folder.path, 0o700);
  await using _lock = await deps.store.lock(folder.lock, deps).take({ command: "belt refresh", after: 0 });
  if (isReplaced) await before.remove();
  const journal = await openJournal(lines, deps.clock);
  await journal.record({ kind: "cluster", version: journalVersion, id: only, name: spec.name });
  const known =
    source.kind === "template" && changedSince(source.name, {}).includes("image") ? withoutImage(spec) : spec;
  await journal.record(storedDescription(home, known, source)); // a template is nowhere else
}

/** The cluster may be older than its template's image, so its machines must tell which it has. */
function withoutImage(spec: ClusterSpec): ClusterSpec {
  const { image: _, ...options } = Object(spec.providerOptions[spec.provider]);
  return { ...spec, providerOptions: { ...spec.providerOptions, [spec.provider]: options } };
}

async function idsOf(
  { spec, source }: Pick<LostCluster, "spec" | "source">,
  folder: ClusterFolder,
  deps: Dependencies,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const providers = await registryFor(deps, placeOf(source, spec, deps.cwd));
  await using fleet = new Fleet({ ...deps, providers }, (provider) => ({
    name: spec.name,
    options: spec.providerOptions[provider],
    hosts: hostsOf(spec, provider),
    folder: path.join(folder.providers, provider),
    hostKeys: async () => [],
    connect: async (machine) => {
      throw new BeltError("state.lost", `the keys for ${machine.name} belong to a cluster that is not known yet`);
    },
  }));
  const names = new Set([spec.provider, ...spec.machines.map(({ provider }) => provider)]);
  const ids = await Promise.all(
    [...names].map(async (name) => (await fleet.open(name)).provider.clusters?.(spec.name, signal) ?? []),
  );
  return [...new Set(ids.flat())].sort();
}

/** Names repeat: the cluster may be that of another folder or another person. */
function onlyNamed({ name, provider }: ClusterSpec, id: string): BeltError {
  const what = `${provider} has a cluster named ${name}, but this folder has no keys for it, so it may belong to somebody else`;
  return new BeltError("state.foreign", what, {
    hint: `With an export or a backup of it: belt import FILE. If it is yours and all its keys are lost: belt refresh --id ${id}. Machines that belt created can then be listed and removed, but not logged in to.`,
  });
}

function nothingFound({ name, provider }: ClusterSpec, id: string | undefined): BeltError {
  const which = id === undefined ? `a cluster named ${name}` : `a cluster named ${name} with the id ${id}`;
  return new BeltError("state.lost", `no machine of ${which} was found`, {
    hint: `To recreate the cluster on ${provider}: belt up`,
  });
}
