import { checkedPlugin } from "../../providers/define.ts";
import type { ProviderPlugin } from "../../providers/provider.ts";
import type { Home } from "../../state/home/home.ts";
import type { FoundPlugin, PluginSource, Trust } from "../../state/offered-provider.ts";
import type { Clock } from "../../util/async/clock.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { loadAgreed, NotAgreed } from "../../util/fs/load-module.ts";
import { findPlugins } from "./find-plugins.ts";
import { contentOf, type PluginContent } from "./plugin-content.ts";
import { remember, standingOf } from "./trusted-providers.ts";

/** The dependencies for loading third-party providers. */
export interface PluginLoading {
  /** The home that stores which code is trusted. */
  readonly home: () => Promise<Home>;
  readonly clock: Clock;
  readonly trust: Trust;
}

/** Finds third-party providers on disk, and runs their code once it is trusted. Asks once for each version of the code. */
export function pluginSource(loading: PluginLoading): PluginSource {
  const loaded = new Map<string, Promise<ProviderPlugin>>();
  const load = (plugin: FoundPlugin): Promise<ProviderPlugin> => {
    const key = `${plugin.name} ${plugin.path}`;
    const known = loaded.get(key) ?? loadPlugin(plugin, loading);
    loaded.set(key, known);
    return known;
  };
  return {
    find: async (place) =>
      (await findPlugins(place)).map((plugin) => ({
        ...plugin,
        load: () => load(plugin),
        standing: async () => await standingOf(await loading.home(), plugin.name, (await contentOf(plugin)).sha256),
      })),
  };
}

async function loadPlugin(plugin: FoundPlugin, { home, clock, trust }: PluginLoading): Promise<ProviderPlugin> {
  const content = await contentOf(plugin);
  const { sha256 } = content;
  const where = await home();
  const standing = await standingOf(where, plugin.name, sha256);
  if (standing !== "trusted") {
    const untrusted = { ...plugin, standing, sha256 };
    if (!(await trust(untrusted)))
      throw new BeltError("usage.plugin", `the provider ${plugin.name} at ${plugin.path} is not trusted`, {
        hint: `Review its code, then run the same command with --trust-provider ${plugin.name}.`,
      });
    await remember(where, untrusted, clock);
  }
  const exported = await run(plugin, content);
  return checkedPlugin(exported["default"], { from: plugin.path, name: plugin.name });
}

async function run(plugin: FoundPlugin, content: PluginContent): Promise<Readonly<Record<string, unknown>>> {
  try {
    return await loadAgreed(content.entry, content);
  } catch (cause) {
    if (cause instanceof BeltError) throw cause;
    const what = `the provider ${plugin.name} at ${content.entry} cannot be run: ${messageOf(cause)}`;
    throw new BeltError("usage.plugin", what, { hint: hintFor(cause), cause });
  }
}

function hintFor(cause: unknown): string {
  if (cause instanceof NotAgreed)
    return "Review its code again; everything that it runs must be in its own folder or in a package.";
  if (hasCode(cause, "ERR_UNKNOWN_FILE_EXTENSION"))
    return "Run belt on Node.js 22.18 or newer, which reads TypeScript.";
  if (hasCode(cause, "ERR_MODULE_NOT_FOUND")) return "Install its dependencies next to it: npm install";
  return "Report it to its author; --debug shows where it fails.";
}

function hasCode(error: unknown, code: string): boolean {
  return error instanceof Error && "code" in error && error.code === code;
}
