// What the server sends to the page. The page imports these types, so they must not lead to any code for Node.js.
import type { Activity, BackupList, SwarmMap, WatchDecision } from "../../ops/overview/types.ts";
import type { StackRevision } from "../../swarm/stacks/types.ts";

/** The data of each panel, by its name. Each is read by a poll of its own, so one that fails or hangs holds up no other. */
export interface Panels {
  /** Read with the providers' list of machines. `belt` is how a command for this cluster begins. */
  readonly cluster: { readonly name: string; readonly provider: string; readonly belt: string };
  readonly map: SwarmMap & { readonly swarm: SwarmSummary };
  readonly health: readonly Note[];
  readonly activity: Activity & { readonly past: readonly PastDecision[] };
  readonly revisions: Readonly<Record<string, readonly StackRevision[]>>;
  readonly balancer: BalancerPanel;
  readonly backups: BackupList;
}

/** The swarm's health as `belt status` names it. */
export interface SwarmSummary {
  readonly kind: string;
  readonly managers?: { readonly count: number; readonly answering: number; readonly mayFail?: number } | undefined;
  readonly nodes?: { readonly count: number; readonly ready: number } | undefined;
}

/** A finding. */
export interface Note {
  readonly kind: "problem" | "warning" | "unknown";
  readonly text: string;
  /** To copy into a shell. */
  readonly command?: string | undefined;
  /** What to do, if no command does it. */
  readonly advice?: string | undefined;
}

/** A decision of a watcher that was concluded while belt ui ran: the swarm keeps only the open ones. */
export interface PastDecision extends WatchDecision {
  readonly endedMs: number;
}

/** A balancer that was found. */
export interface BalancerPanel {
  readonly addresses: readonly string[];
  readonly ports: readonly { readonly port: number; readonly to: number }[];
  readonly targets: readonly {
    readonly name: string;
    readonly state: string;
    readonly health: readonly { readonly port: number; readonly status: string; readonly detail?: string }[];
  }[];
}

/** One line of `/api/panels`. Without `data`, the panel's data is as it was sent last. */
export interface PanelMessage<Name extends keyof Panels = keyof Panels> {
  readonly panel: Name;
  readonly data?: Panels[Name];
  /** How long ago the data was read; absent if it never was. An age needs no common clock. */
  readonly ageMs?: number | undefined;
  /** From this age on, the data is stale. */
  readonly staleMs: number;
  /** Why the last try to read it failed. */
  readonly error?: string | undefined;
}

/** One line of `/api/logs`. */
export type LogMessage = { readonly lines: readonly PageLine[] } | { readonly notice: string };

/** A line of a log. The only control sequences in `text` are those for colors. */
export interface PageLine {
  readonly time: string;
  readonly task: string;
  readonly node: string;
  readonly text: string;
}
