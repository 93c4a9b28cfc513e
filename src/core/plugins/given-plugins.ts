import { isFileKey } from "../../config/schema/provider-paths.ts";
import type { ProviderPlugin } from "../../providers/provider.ts";
import type { ProviderRegistry } from "../../state/dependencies.ts";
import { BeltError } from "../../util/errors.ts";

/**
 * The built-in providers and those that a program passes in, which replace built-in ones of their names.
 *
 * @throws BeltError `usage.invalid` for a reserved name.
 */
export function withGiven(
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
