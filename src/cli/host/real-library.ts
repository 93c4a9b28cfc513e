import type { Cluster } from "../../api/types.ts";
import type { Finding } from "../../core/plan/planned.ts";
import type { ProviderPlugin } from "../../providers/provider.ts";
import type { Dependencies, ProviderRegistry, SpecSource } from "../../state/dependencies.ts";
import type { Emit } from "../../state/events.ts";
import type { TrustFolder } from "../../state/home/foreign.ts";
import type { Home } from "../../state/home/home.ts";
import type { Trust } from "../../state/offered-provider.ts";
import { fetchThroughProxy } from "../../util/net/own-proxy.ts";
import type { Description, Library } from "../library.ts";
import { hostsLibrary } from "./real-hosts-library.ts";

/** What the library gets from the process; each command supplies its own `emit`. */
export type Surroundings = Omit<Dependencies, "emit" | "plugins" | "askPassphrase" | "typed" | "store" | keyof Parts>;

/** The parts of the library with outside effects, loaded at first use. */
export type Parts = Pick<Dependencies, "run" | "providers" | "connect" | "readPage">;

/** The real ones. */
export async function realParts({ clock, env }: Pick<Dependencies, "clock" | "env">): Promise<Parts> {
  const { runProcess } = await import("../../util/process/processes.ts");
  const { providers } = await import("../../providers/registry.ts");
  const { readPage } = await import("../../util/net/read-page.ts");
  await fetchThroughProxy(env);
  let opening: Promise<Parts["connect"]> | undefined;
  const connect: Parts["connect"] = async (...words) => {
    opening ??= import("../../ssh/connect.ts").then(({ createConnect }) => createConnect({ clock }));
    return await (await opening)(...words);
  };
  return { run: runProcess, providers, connect, readPage };
}

/**
 * The cluster layer, loaded part by part at first use. Third-party providers run only if `trust` allows it, and a `.belt` from
 * elsewhere is used only if `trustFolder` allows it; the defaults allow neither.
 */
export function realLibrary(
  surroundings: Surroundings,
  parts: () => Promise<Parts>,
  trust: Trust = () => false,
  trustFolder: TrustFolder = () => false,
  askPassphrase?: Dependencies["askPassphrase"],
  typed?: string,
): Library {
  const dependencies = async (emit: Emit): Promise<Dependencies> => {
    const { pluginSource } = await import("../../core/plugins/plugin-source.ts");
    const { folderStore } = await import("../../state/folder-store.ts");
    const plugins = pluginSource({ home, clock: surroundings.clock, trust });
    return { ...surroundings, ...(await parts()), plugins, store: folderStore, emit, askPassphrase, typed };
  };
  const home = homeOf(surroundings, trustFolder);
  const quietly = (): Promise<Dependencies> => dependencies(() => {});
  return {
    trusting: (...words) => realLibrary(surroundings, parts, ...words),
    home: async () => (await home()).path,
    clusterNames: async () => (await import("../../state/home/home.ts")).clusterNames(await home()),
    currentCluster: async () => (await import("../../state/home/home.ts")).currentCluster(await home()),
    useCluster: async (name) => (await import("../../state/home/home.ts")).useCluster(await home(), name),
    open: async (name, emit) => {
      const { openNamed } = await import("../../api/open-cluster.ts");
      return await openNamed(await home(), name, await dependencies(emit));
    },
    clusterOfFile: async (target) => {
      const { clusterOfFile } = await import("../../api/open-target.ts");
      return await clusterOfFile(await home(), target, await quietly());
    },
    openDescribed: async (description, emit) =>
      await openDescription(await home(), description, await dependencies(emit)),
    findLostId: async (description, id, signal) =>
      await findDescribed(await home(), { description, id, deps: await quietly() }, signal),
    ...importing(home, quietly),
    ...hostsLibrary(quietly, async (description) => await openDescription(await home(), description, await quietly())),
    newCluster: async (wish) => {
      const { newCluster } = await import("../../api/clusters.ts");
      return await newCluster(await home(), wish, await quietly());
    },
    clusterFile: async (name) => await readClusterFile(await home(), name, await quietly()),
    knownNames: async (name) => {
      const { knownNames } = await import("../../api/clusters.ts");
      return await knownNames(await home(), name, await quietly());
    },
    templates: async () => {
      const { listTemplates } = await import("../../config/templates.ts");
      return listTemplates().map(({ name, description }) => ({ name, summary: description }));
    },
    templateText: async (name) => (await import("../../config/templates.ts")).readTemplate(name).text,
    providers: async () => Object.keys(await registryHere(await quietly())),
    policy: async (provider) => {
      const { loadPlugin } = await import("../../core/fleet.ts");
      return (await loadPlugin(provider, await registryHere(await quietly()))).policy;
    },
    listProviders: async (target) => {
      const { listProviders } = await import("../../api/list-providers.ts");
      return await listProviders(await sourceOf(await home(), target, await quietly()), await quietly());
    },
    schema: async () => await schemaHere(await quietly()),
    openImages: async (provider, emit) => {
      const { openImages } = await import("../../core/machines/images.ts");
      return await openImages(provider, await dependencies(emit));
    },
    checkHost: () => checkHere(surroundings, home, quietly),
  };
}

function importing(
  home: () => Promise<Home>,
  deps: () => Promise<Dependencies>,
): Pick<Library, "importCluster" | "clusterOfBackup"> {
  return {
    importCluster: async (sealed, passphrase, identity) => {
      const { importCluster } = await import("../../ops/access/import-cluster.ts");
      return await importCluster(await home(), { sealed, passphrase, identity }, await deps());
    },
    clusterOfBackup: async (restored) => {
      const { clusterOfBackup } = await import("../../ops/backup/cluster-of-backup.ts");
      return await clusterOfBackup(await home(), restored, await deps());
    },
  };
}

/** Finds the home folder at first use, and asks about it once. */
function homeOf({ cwd, env, uid }: Surroundings, trust: TrustFolder): () => Promise<Home> {
  const find = async (): Promise<Home> => {
    const { findHome } = await import("../../state/home/home.ts");
    const { admitted } = await import("../../state/home/foreign.ts");
    return await admitted(await findHome(cwd, env, uid), trust, env);
  };
  let found: Promise<Home> | undefined;
  return () => {
    found ??= find();
    return found;
  };
}

async function checkHere(
  { env }: Surroundings,
  home: () => Promise<Home>,
  deps: () => Promise<Dependencies>,
): Promise<readonly Finding[]> {
  const { checkHost } = await import("../../ops/doctor/check-host.ts");
  const { thisHost } = await import("../../util/process/this-host.ts");
  const { providersHere } = await import("../../api/clusters.ts");
  const providers = async () => await providersHere(await home(), await deps());
  return await checkHost({ host: thisHost(), env, home, providers });
}

/** The providers of the working folder, including third-party ones. */
async function registryHere(deps: Dependencies): Promise<ProviderRegistry> {
  const { registryFor } = await import("../../core/plugins/registry-for.ts");
  return await registryFor(deps, { folder: deps.cwd, paths: {} });
}

/** Includes the options of trusted third-party providers; the others' are unknown until they are trusted. */
async function schemaHere(deps: Dependencies): Promise<unknown> {
  const { fullSchema } = await import("../../core/load-spec.ts");
  const { isUsed } = await import("../../core/plugins/registry-for.ts");
  const offered = (await deps.plugins?.find({ folder: deps.cwd, paths: {} })) ?? [];
  const trusted: Record<string, () => Promise<ProviderPlugin>> = {};
  for (const one of offered)
    if ((await isUsed(one, deps.providers)) && (await one.standing()) === "trusted")
      trusted[one.name] = () => one.load();
  return await fullSchema({ ...deps.providers, ...trusted });
}

async function sourceOf(home: Home, target: Description["target"], deps: Dependencies): Promise<SpecSource> {
  if (target.kind !== "cluster") return target;
  const { sourceOfNamed } = await import("../../api/open-cluster.ts");
  return await sourceOfNamed(home, target.name, deps);
}

async function openDescription(home: Home, description: Description, deps: Dependencies): Promise<Cluster> {
  const { openTarget } = await import("../../api/open-target.ts");
  return await openTarget(home, description, deps);
}

async function findDescribed(
  home: Home,
  { description, id, deps }: { description: Description; id: string | undefined; deps: Dependencies },
  signal: AbortSignal,
): Promise<void> {
  const { findLostId } = await import("../../api/lost-journal.ts");
  const cluster = await openDescription(home, description, deps);
  await cluster[Symbol.asyncDispose]();
  await findLostId(home, { spec: cluster.spec, source: cluster.source, id }, deps, signal);
}

async function readClusterFile(
  home: Home,
  name: string,
  deps: Dependencies,
): Promise<{ readonly path: string; readonly text: string }> {
  const { describeNamed } = await import("../../api/open-cluster.ts");
  const { readSpecText } = await import("../../core/load-spec.ts");
  const { source } = await describeNamed(home, name, deps);
  const { text } = await readSpecText(source, deps);
  return { path: pathOf(source), text };
}

function pathOf(source: SpecSource): string {
  return source.kind === "file" ? source.path : `template ${source.name}`;
}
