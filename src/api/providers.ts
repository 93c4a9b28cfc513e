import { readDocument } from "../config/read/read-document.ts";
import { readProviderPaths } from "../config/schema/provider-blocks.ts";
import { loadPlugin } from "../core/fleet.ts";
import { fullSchema, readSpecText } from "../core/load-spec.ts";
import { isUsed, placeOf, registryFor } from "../core/plugins/registry-for.ts";
import type { ProviderPlugin } from "../providers/provider.ts";
import type { Dependencies, ProviderRegistry, SpecSource } from "../state/dependencies.ts";
import type { FoundPlugin, OfferedProvider, Standing } from "../state/offered-provider.ts";
import { BeltError, messageOf } from "../util/errors.ts";
import { naturalCompare } from "../util/ranges/natural-compare.ts";

/** An available provider, as `belt provider ls` shows it. */
export interface ListedProvider extends Omit<FoundPlugin, "kind" | "path"> {
  readonly kind: "built-in" | FoundPlugin["kind"];
  /** A one-line description; for third-party providers, only once their code is trusted. */
  readonly title: string | undefined;
  readonly path: string | undefined;
  /** Built-in providers are trusted. */
  readonly standing: Standing;
  /** Why it cannot be used, if known. */
  readonly problem: string | undefined;
}

/** Every provider that a cluster file, or a template in the working folder, could name. Runs only trusted code. */
export async function listProviders(source: SpecSource, deps: Dependencies): Promise<readonly ListedProvider[]> {
  const location = placeOf(source, { providerPaths: await pathsIn(source, deps) }, deps.cwd);
  const offered = (await deps.plugins?.find(location)) ?? [];
  const verdicts = await Promise.all(offered.map((one) => isUsed(one, deps.providers)));
  const used = offered.filter((_, index) => verdicts[index]);
  const builtIn = Object.entries(deps.providers).map(async ([name, load]): Promise<ListedProvider> => {
    const { title } = await load();
    const other = used.find((one) => one.name === name);
    return {
      name,
      title,
      kind: "built-in",
      standing: "trusted",
      path: undefined,
      version: undefined,
      problem: other && `not used: ${other.path} replaces it`,
    };
  });
  const byOthers = offered.map((one) => listed(one, !used.includes(one)));
  const [own, others] = await Promise.all([Promise.all(builtIn), Promise.all(byOthers)]);
  return [...own, ...[...others].sort((a, b) => naturalCompare(a.name, b.name))];
}

async function listed(offered: OfferedProvider, isTaken: boolean): Promise<ListedProvider> {
  const { name, kind, path, version } = offered;
  const known = { name, kind, path, version, title: undefined };
  try {
    const standing = await offered.standing();
    if (isTaken) return { ...known, standing, problem: `not used: the name ${name} is beltkit's own` };
    const title = standing === "trusted" ? (await offered.load()).title : undefined;
    return { ...known, title, standing, problem: undefined };
  } catch (error) {
    return { ...known, standing: "new", problem: messageOf(error) };
  }
}

/** The provider paths in the file, even if the rest of it is invalid. */
async function pathsIn(source: SpecSource, deps: Dependencies): Promise<Readonly<Record<string, string>>> {
  const { file, text } = await readSpecText(source, deps);
  const { tree } = readDocument(file, text);
  return tree === undefined ? {} : readProviderPaths(tree, []).paths;
}

/** The providers of the working folder, including third-party ones. */
export function registryHere(deps: Dependencies): Promise<ProviderRegistry> {
  return registryFor(deps, { folder: deps.cwd, paths: {} });
}

/** The minimum permissions for the credentials of a provider, or of a DNS service if `dns` is set or no provider has the name. */
export async function policyOf(
  name: string,
  { dns = false }: { readonly dns?: boolean },
  deps: Dependencies,
): Promise<string | undefined> {
  const providers = await registryHere(deps);
  const isProvider = Object.hasOwn(providers, name);
  if (isProvider && !dns) return (await loadPlugin(name, providers)).policy;
  const { dnsServices, findDnsService } = await import("../providers/dns/registry.ts");
  const service = await findDnsService(name, providers);
  if (service || isProvider) return service?.policy;
  const known = [...new Set([...Object.keys(providers), ...Object.keys(dnsServices)])].sort();
  throw new BeltError("usage.invalid", `there is no provider "${name}"`, {
    reason: "not-found",
    hint: `Available: ${known.join(", ")}; for any other, install the package beltkit-provider-${name}.`,
  });
}

/** Includes the options of trusted third-party providers; the others' are unknown until they are trusted. */
export async function schemaHere(deps: Dependencies): Promise<unknown> {
  const trusted: Record<string, () => Promise<ProviderPlugin>> = {};
  for (const one of (await deps.plugins?.find({ folder: deps.cwd, paths: {} })) ?? [])
    if ((await isUsed(one, deps.providers)) && (await one.standing()) === "trusted")
      trusted[one.name] = () => one.load();
  return await fullSchema({ ...deps.providers, ...trusted });
}
