import path from "node:path";
import { isFileKey } from "../../config/schema/provider-blocks.ts";
import type { ProviderPlugin } from "../../providers/provider.ts";
import { providers as builtIn } from "../../providers/registry.ts";
import type { Dependencies, ProviderRegistry, SpecSource } from "../../state/dependencies.ts";
import type { OfferedProvider, PluginLocation } from "../../state/offered-provider.ts";
import { BeltError } from "../../util/errors.ts";

/** Where to look for a cluster's third-party providers. */
export function placeOf(
  source: SpecSource,
  spec: { readonly providerPaths?: PluginLocation["paths"] | undefined },
  cwd: string,
): PluginLocation {
  const folder = source.kind === "file" ? path.dirname(source.path) : cwd;
  return { folder, paths: spec.providerPaths ?? {} };
}

/** The available providers: the built-in ones, and the third-party ones that are {@link isUsed used}. Runs none. */
export async function registryFor(
  { providers, plugins }: Pick<Dependencies, "providers" | "plugins">,
  place: PluginLocation,
): Promise<ProviderRegistry> {
  const registry = { ...providers };
  for (const one of (await plugins?.find(place)) ?? [])
    if (await isUsed(one, providers)) registry[one.name] = () => one.load();
  return registry;
}

/**
 * Whether a third-party provider gets its name. A release may add a built-in provider whose name a plug-in already has, and the
 * plug-in's clusters must stay with it: so it wins if the cluster file names its path, or if it is a package that was trusted here
 * before. A package that is merely installed replaces nothing.
 */
export async function isUsed(offered: OfferedProvider, providers: ProviderRegistry): Promise<boolean> {
  const { name, kind } = offered;
  if (isFileKey(name)) return false;
  if (kind === "path" || !Object.hasOwn(providers, name)) return true;
  return providers[name] === builtIn[name] && (await offered.standing().catch(() => "new")) !== "new";
}

/**
 * The built-in providers and those that a program passes in, which replace built-in ones of their names.
 *
 * @throws BeltError `usage.invalid` for a reserved name.
 */
export function withPlugins(
  builtIn: ProviderRegistry,
  given: Readonly<Record<string, ProviderPlugin>>,
): ProviderRegistry {
  const taken = Object.keys(given).find(isFileKey);
  if (taken !== undefined)
    throw new BeltError("usage.invalid", `the provider name ${taken} is reserved`, { hint: "Choose another name." });
  return {
    ...builtIn,
    ...Object.fromEntries(Object.entries(given).map(([name, plugin]) => [name, loader(name, plugin)])),
  };
}

function loader(name: string, plugin: ProviderPlugin): () => Promise<ProviderPlugin> {
  return async () => {
    if (plugin.name === name) return plugin;
    throw new BeltError("usage.plugin", `the provider passed as ${name} is named ${plugin.name}`, {
      hint: "Pass it under its own name.",
    });
  };
}
