import type { MachineName } from "../util/names.ts";

/** The phases of a machine: first those of joining the cluster, in order, then those of later changes; the last two remove it. */
export const phases = [
  "create",
  "reach",
  "inspect",
  "firewall",
  "host",
  "engine",
  "certificates",
  "configure",
  "images",
  "join",
  "label",
  "verify",
  "access",
  "watcher",
  "volumes",
  "power",
  "node",
  "leave",
  "remove",
] as const;
export type Phase = (typeof phases)[number];

/** Whether a step changed anything. */
export type Effect = "changed" | "unchanged";

/**
 * The library's single event stream, used by the terminal, plain and JSON output and the trace. `at` is in milliseconds since the
 * epoch. No event contains a secret.
 */
export type BeltEvent =
  | {
      readonly event: "started";
      readonly at: number;
      readonly command: string;
      readonly cluster: string;
      readonly provider: string;
      readonly machines: readonly string[];
      readonly source: string;
    }
  | { readonly event: "phase-started"; readonly at: number; readonly machine: MachineName; readonly phase: Phase }
  | {
      readonly event: "phase-finished";
      readonly at: number;
      readonly machine: MachineName;
      readonly phase: Phase;
      readonly effect: Effect;
      readonly detail?: string;
    }
  | {
      readonly event: "phase-failed";
      readonly at: number;
      readonly machine: MachineName;
      readonly phase: Phase;
      readonly code: string;
      readonly message: string;
      readonly hint?: string;
    }
  /** The new state of a machine; emitted when it changes. */
  | { readonly event: "machine-state"; readonly at: number; readonly machine: MachineName; readonly state: NodeState }
  /** belt is waiting for a slow machine; `owes` completes the sentence "has yet to …", and belt gives up at `until` at the latest. */
  | {
      readonly event: "waiting";
      readonly at: number;
      readonly machine: MachineName;
      readonly owes: string;
      /** What was found so far, such as the error of the last attempt. */
      readonly found?: string;
      readonly until: number;
    }
  /** The progress of sending an image's layers to a machine; emitted every second, and at the end. */
  | {
      readonly event: "sending";
      readonly at: number;
      readonly machine: MachineName;
      readonly image: string;
      readonly sentBytes: number;
      readonly totalBytes: number;
    }
  | { readonly event: "machine-ready"; readonly at: number; readonly machine: MachineName }
  /** `released` for a host that existed before the cluster and keeps running. */
  | { readonly event: "machine-removed"; readonly at: number; readonly machine: MachineName; readonly released?: true }
  | { readonly event: "work-started"; readonly at: number; readonly work: string }
  | { readonly event: "work-finished"; readonly at: number; readonly work: string; readonly effect: Effect }
  | { readonly event: "file-changed"; readonly at: number; readonly path: string }
  /** `about` is `host` for a lasting fact about a host, and absent for a note on the command's progress. */
  | {
      readonly event: "note";
      readonly at: number;
      readonly machine?: MachineName;
      readonly message: string;
      readonly about?: "host";
    }
  | {
      readonly event: "verified";
      readonly at: number;
      readonly nodes: readonly {
        readonly name: string;
        readonly id: string;
        readonly role: string;
        readonly status: string;
      }[];
    }
  | {
      readonly event: "finished";
      readonly at: number;
      readonly outcome: "done" | "unchanged" | "partial" | "failed" | "interrupted";
      readonly failed: readonly string[];
      readonly next?: string;
    };

/** An event listener; must not throw. */
export type Emit = (event: BeltEvent) => void;

/** The state of a machine while it joins or leaves the cluster. */
export type NodeState =
  "intended" | "creating" | "booting" | "reachable" | "engine" | "joined" | "ready" | "draining" | "left" | "removed";
