import type { ProviderPlugin } from "../providers/provider.ts";
import type { Dependencies, ProviderRegistry } from "../state/dependencies.ts";
import type { Emit } from "../state/events.ts";
import type { TrustFolder } from "../state/home/foreign.ts";
import type { Home } from "../state/home/home.ts";
import type { Trust } from "../state/offered-provider.ts";
import { hostsOn } from "./hosts.ts";
import type { ClusterOpener, Description, Workspace } from "./workspace.ts";

/** The parts with outside effects. */
export type Parts = Pick<Dependencies, "run" | "providers" | "connect" | "readPage">;

/** What a workspace gets from the process. */
export type Surroundings = Omit<Dependencies, "emit" | "plugins" | "store" | keyof Parts | keyof Prompts>;

/** Who decides where a user would be asked. By default, neither third-party code nor a `.belt` from elsewhere is trusted. */
export interface Prompts extends Pick<Dependencies, "askPassphrase" | "typed"> {
  readonly trust?: Trust;
  readonly trustFolder?: TrustFolder;
}

/** The workspace of a working folder. Every part is loaded at first use: the command line opens it before it knows the command. */
export function workspaceOn(
  surroundings: Surroundings,
  parts: () => Promise<Parts>,
  { trust = () => false, trustFolder = () => false, ...prompts }: Prompts = {},
): Workspace & ClusterOpener {
  const home = homeOf(surroundings, trustFolder);
  const deps = async (emit: Emit = () => {}): Promise<Dependencies> => {
    const { pluginSource } = await import("../core/plugins/plugin-source.ts");
    const { folderStore } = await import("../state/folder-store.ts");
    const plugins = pluginSource({ home, clock: surroundings.clock, trust });
    return { ...surroundings, ...(await parts()), ...prompts, plugins, store: folderStore, emit };
  };
  const homes = () => import("../state/home/home.ts");
  const clusters = () => import("./clusters.ts");
  const named = () => import("./open-cluster.ts");
  const targets = () => import("./open-target.ts");
  const templates = () => import("../config/templates.ts");
  const openDescribed = async (description: Description, emit?: Emit) =>
    (await targets()).openTarget(await home(), description, await deps(emit));
  const described = async (description: Description) => {
    await using cluster = await openDescribed(description);
    return { spec: cluster.spec, source: cluster.source };
  };
  return {
    home: async () => (await home()).path,
    clusterNames: async () => (await homes()).clusterNames(await home()),
    currentCluster: async () => (await homes()).currentCluster(await home()),
    useCluster: async (name) => (await homes()).useCluster(await home(), name),
    open: async (name, emit) => (await named()).openNamed(await home(), name, await deps(emit)),
    openDescribed,
    newCluster: async (cluster) => (await clusters()).newCluster(await home(), cluster, await deps()),
    clusterOfFile: async (target) => (await targets()).clusterOfFile(await home(), target, await deps()),
    knownNames: async (name) => (await clusters()).knownNames(await home(), name, await deps()),
    clusterFile: async (name) => {
      const { source } = await (await named()).describeNamed(await home(), name, await deps());
      const { text } = await (await import("../core/load-spec.ts")).readSpecText(source, await deps());
      return { path: source.kind === "file" ? source.path : `template ${source.name}`, text };
    },
    findLostId: async (description, id, signal) => {
      const { findLostId } = await import("./lost-journal.ts");
      await findLostId(await home(), { ...(await described(description)), id }, await deps(), signal);
    },
    importCluster: async (sealed, passphrase, identity) => {
      const { importCluster } = await import("../ops/access/import-cluster.ts");
      return await importCluster(await home(), { sealed, passphrase, identity }, await deps());
    },
    clusterOfBackup: async (restored) =>
      (await import("../ops/backup/cluster-of-backup.ts")).clusterOfBackup(await home(), restored, await deps()),
    ...hostsOn(deps, async (description) => (await described(description)).spec),
    templates: async () =>
      (await templates()).listTemplates().map(({ name, description }) => ({ name, summary: description })),
    templateText: async (name) => (await templates()).readTemplate(name).text,
    providers: async () => Object.keys(await registryHere(await deps())),
    policy: async (provider) =>
      (await (await import("../core/fleet.ts")).loadPlugin(provider, await registryHere(await deps()))).policy,
    listProviders: async (target) => {
      const source =
        target.kind === "cluster"
          ? await (await named()).sourceOfNamed(await home(), target.name, await deps())
          : target;
      return await (await import("./list-providers.ts")).listProviders(source, await deps());
    },
    schema: async () => await schemaHere(await deps()),
    openImages: async (provider, emit) =>
      (await import("../core/machines/images.ts")).openImages(provider, await deps(emit)),
    checkHost: async () => {
      const { checkHost } = await import("../ops/doctor/check-host.ts");
      const { thisHost } = await import("../util/process/this-host.ts");
      const providers = async () => (await clusters()).providersHere(await home(), await deps());
      return await checkHost({ host: thisHost(), env: surroundings.env, home, providers });
    },
  };
}

/** Finds the home folder at first use, and asks about it once. */
function homeOf({ cwd, env, uid }: Surroundings, trust: TrustFolder): () => Promise<Home> {
  const find = async (): Promise<Home> => {
    const { findHome } = await import("../state/home/home.ts");
    const { admitted } = await import("../state/home/foreign.ts");
    return await admitted(await findHome(cwd, env, uid), trust, env);
  };
  let found: Promise<Home> | undefined;
  return () => {
    found ??= find();
    return found;
  };
}

/** The providers of the working folder, including third-party ones. */
async function registryHere(deps: Dependencies): Promise<ProviderRegistry> {
  const { registryFor } = await import("../core/plugins/registry-for.ts");
  return await registryFor(deps, { folder: deps.cwd, paths: {} });
}

/** Includes the options of trusted third-party providers; the others' are unknown until they are trusted. */
async function schemaHere(deps: Dependencies): Promise<unknown> {
  const { fullSchema } = await import("../core/load-spec.ts");
  const { isUsed } = await import("../core/plugins/registry-for.ts");
  const offered = (await deps.plugins?.find({ folder: deps.cwd, paths: {} })) ?? [];
  const trusted: Record<string, () => Promise<ProviderPlugin>> = {};
  for (const one of offered)
    if ((await isUsed(one, deps.providers)) && (await one.standing()) === "trusted")
      trusted[one.name] = () => one.load();
  return await fullSchema({ ...deps.providers, ...trusted });
}
