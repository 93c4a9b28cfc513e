import type { HostUpgrade } from "../../core/hosts/packages/upgrade-packages.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Phase } from "../../state/events.ts";

/** What an upgrade changes on a machine: the version of its engine, or its packages; or what an engine goes back to, in a few words. */
export type Upgrade = { readonly from: string; readonly to: string } | HostUpgrade | { readonly former: string };

/** Docker Engine, or all other packages; or engines that go back to what they were before the last rollout. */
export type WhatToUpgrade = "engine" | "hosts" | "undo";

/** The command, after `belt`. */
export function commandFor(what: WhatToUpgrade): string {
  return what === "undo" ? "rollout undo" : `upgrade ${what}`;
}

/** One kind of upgrade. */
export interface UpgradeKind {
  readonly phase: Phase;
  /** Looks for an upgrade, and installs nothing. `undefined` if the machine is up to date. */
  readonly find: (machine: Machine, signal: AbortSignal) => Promise<Upgrade | undefined>;
  /** The engine's version on a machine that was found up to date; absent if that is not what is upgraded. */
  readonly current?: (machine: Machine) => string | undefined;
  /** Upgrades a machine without tasks, and resolves with what was done, in a few words. */
  readonly apply: (view: PresentView, signal: AbortSignal) => Promise<string>;
}

/** The versions of Docker Engine that these upgrades install. */
export function enginesIn(upgrades: readonly (Upgrade | undefined)[]): readonly string[] {
  return upgrades.flatMap((upgrade) => (upgrade && "to" in upgrade ? [upgrade.to] : []));
}
