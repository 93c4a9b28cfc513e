import type { Dependencies } from "../state/dependencies.ts";
import type { Emit } from "../state/events.ts";
import type { TrustFolder } from "../state/home/foreign.ts";
import type { Home } from "../state/home/home.ts";
import type { Trust } from "../state/offered-provider.ts";
import { once } from "../util/async/concurrency.ts";
import { guardCommand } from "../util/read-only.ts";
import type { ClusterOpener, Description, Workspace } from "./workspace.ts";

/** The parts with outside effects. */
export type Parts = Pick<Dependencies, "run" | "providers" | "connect" | "readPage" | "probePort" | "rejectsAtOnce">;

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
  const { cwd, env, uid } = surroundings;
  const homes = () => import("../state/home/home.ts");
  let found: Promise<Home> | undefined; // the user is asked about it once
  const home = (): Promise<Home> => {
    found ??= Promise.all([homes(), import("../state/home/foreign.ts")]).then(async ([{ findHome }, { admitted }]) =>
      admitted(await findHome(cwd, env, uid), trustFolder, env),
    );
    return found;
  };
  const deps = async (emit: Emit = () => {}): Promise<Dependencies> => {
    const { pluginSource } = await import("../core/plugins/plugin-source.ts");
    const { folderStore } = await import("../state/folder-store.ts");
    const plugins = pluginSource({ home, clock: surroundings.clock, trust });
    const outside = await parts();
    const run: Parts["run"] = async (argv, options) => {
      guardCommand(`run ${argv[0]}`);
      return await outside.run(argv, options);
    };
    return { ...surroundings, ...outside, ...prompts, run, plugins, store: folderStore, emit };
  };
  const hosts = () => import("./hosts.ts");
  const providers = () => import("./providers.ts");
  const clusters = () => import("./clusters.ts");
  const opening = () => import("./open-cluster.ts");

  const templates = () => import("../config/templates.ts");
  const openDescribed = async (description: Description, emit?: Emit) =>
    (await opening()).openTarget(await home(), description, await deps(emit));
  const firstTemplate = async () =>
    (await import("./first-template.ts")).firstTemplate({ ...surroundings, ...(await parts()) });
  const described = async (description: Description) => {
    await using cluster = await openDescribed(description);
    return { spec: cluster.spec, source: cluster.source };
  };
  return {
    home: async () => (await home()).path,
    clusterNames: async () => (await homes()).clusterNames(await home()),
    currentCluster: async () => (await homes()).currentCluster(await home()),
    useCluster: async (name) => (await homes()).useCluster(await home(), name),
    open: async (name, emit, file) =>
      file === undefined
        ? (await opening()).openNamed(await home(), name, await deps(emit))
        : (await opening()).openBeside(await home(), name, file, await deps(emit)),
    openDescribed,
    newCluster: async (cluster) => (await clusters()).newCluster(await home(), cluster, await deps()),
    draftCluster: async (cluster) => (await (await clusters()).draftCluster(await home(), cluster, await deps())).text,
    clusterOfFile: async (target) => (await opening()).clusterOfFile(await home(), target, await deps()),
    knownNames: async (name) => (await clusters()).knownNames(await home(), name, await deps()),
    clusterFile: async (name) => {
      const { source } = await (await opening()).describeNamed(await home(), name, await deps());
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
    checkImport: async (sealed, passphrase, identity) => {
      const { checkImport } = await import("../ops/access/import-cluster.ts");
      return await checkImport(await home(), { sealed, passphrase, identity }, await deps());
    },
    checkRestore: async (restore) =>
      (await import("./check-restore.ts")).checkRestore(await home(), restore, await deps()),
    clusterOfBackup: async (restored) =>
      (await import("../ops/backup/cluster-of-backup.ts")).clusterOfBackup(await home(), restored, await deps()),
    probeHosts: async (names, { description, jump, hostKeys = "strict", onEvent }, signal) => {
      const { inspectHosts } = await import("./inspect-hosts.ts");
      await using cluster = description && (await openDescribed(description));
      const of = cluster && { cluster, home: await home() };
      return await inspectHosts(names, { jump, hostKeys, of }, await deps(onEvent), signal);
    },
    hostsFile: async (from) => (await hosts()).hostsFile(from, await deps()),
    swarmFile: async (manager, options, signal) => (await hosts()).swarmFile(manager, options, await deps(), signal),
    templates: async () =>
      (await templates()).listTemplates().map(({ name, description }) => ({ name, summary: description })),
    firstTemplate,
    templateText: async (name) => {
      const { text } = (await templates()).readTemplate(name);
      const { findHome, clusterNames } = await homes();
      // The home need not be trusted, or even usable: its journal only chooses between built-in lines.
      const here = await findHome(cwd, env, uid)
        .then(async (one) => (await clusterNames(one)).includes(name) && one)
        .catch(() => undefined);
      return here ? (await opening()).templateTextIn(here, name, await deps()) : text;
    },
    stackTemplates: async () =>
      (await templates()).listTemplates("stack").map(({ name, description }) => ({ name, summary: description })),
    stackTemplateText: async (name) => (await templates()).readTemplate(name, "stack").text,
    providers: async () => Object.keys(await (await providers()).registryHere(await deps())),
    policy: async (provider, options = {}) => (await providers()).policyOf(provider, options, await deps()),
    listProviders: async (target) => {
      const source =
        target.kind === "cluster"
          ? (await (await opening()).recallNamed(await home(), target.name, await deps())).source
          : target;
      return await (await providers()).listProviders(source, await deps());
    },
    schema: async () => (await providers()).schemaHere(await deps()),
    openImages: async (provider, emit) =>
      (await import("../core/machines/images.ts")).openImages(provider, await deps(emit)),
    checkHost: async () => {
      const { checkHost } = await import("../ops/doctor/check-host.ts");
      const { thisHost } = await import("../util/process/this-host.ts");
      const inUse = once(async () => {
        const names = await (await clusters()).providersHere(await home(), await deps());
        return names.size === 0 && (await firstTemplate()) === "laptop" ? new Set(["docker"]) : names;
      });
      const problemsOf = async (provider: string) => {
        await using images = await (await import("../core/machines/images.ts")).openImages(provider, await deps());
        return await images.check(new AbortController().signal);
      };
      return await checkHost({ host: thisHost(), env, home, providers: inUse, problemsOf });
    },
  };
}
