import type { ProviderPlugin } from "../providers/provider.ts";

/** Where to look for third-party providers. */
export interface PluginLocation {
  /** The base for paths and for the package search: the folder of the cluster file. */
  readonly folder: string;
  /** The paths that the cluster file names, by the provider's name. */
  readonly paths: Readonly<Record<string, string>>;
}

/** A third-party provider on disk. */
export interface FoundPlugin {
  readonly name: string;
  /** A package `beltkit-provider-NAME` in a `node_modules`, or a path that the cluster file names. */
  readonly kind: "package" | "path";
  /** The package's folder, or the file or folder of the path; absolute. */
  readonly path: string;
  /** The package's version, where it has one. */
  readonly version: string | undefined;
}

/** Whether the user trusts a provider's code; `changed` if other code of this name is trusted. */
export type Standing = "trusted" | "new" | "changed";

/** A third-party provider that needs to run and is not trusted yet. */
export interface UntrustedProvider extends FoundPlugin {
  readonly standing: Exclude<Standing, "trusted">;
  /** The digest of the files that may run, as 64 hexadecimal digits. */
  readonly sha256: string;
}

/** Decides whether third-party code may run; a yes is stored until the code changes. */
export type Trust = (provider: UntrustedProvider) => Promise<boolean> | boolean;

/** A third-party provider that can be loaded. */
export interface OfferedProvider extends FoundPlugin {
  standing(): Promise<Standing>;
  /** Runs its code, once it is trusted. @throws BeltError `usage.plugin`, and any error of the trust decision. */
  load(): Promise<ProviderPlugin>;
}

/** Finds third-party providers without running them. */
export interface PluginSource {
  find(place: PluginLocation): Promise<readonly OfferedProvider[]>;
}
