/** Which ports to forward, and where to report. */
export interface TaskForwardOptions {
  /** TCP ports: `remote` is the task's. `local` is the same by default, and 0 picks a free one. */
  readonly ports: readonly { readonly local?: number | undefined; readonly remote: number }[];
  readonly onEvent?: ((event: ForwardEvent) => void) | undefined;
}

/** A port on this host, and the task's port that it leads to. */
export interface ForwardedPort {
  /** The loopback address that listens. */
  readonly address: string;
  readonly local: number;
  readonly remote: number;
}

/** What happens to a forward. */
export type ForwardEvent =
  /** New connections go to this task: at the start, and after each `suspended`. */
  | {
      readonly event: "forwarding";
      readonly task: string;
      readonly taskId: string;
      readonly node: string;
      readonly ports: readonly ForwardedPort[];
    }
  /** The task or its machine is gone, and new connections wait for the next task. */
  | { readonly event: "suspended"; readonly message: string }
  /** The task's `port` takes no connections. The same problem is reported once, until a connection succeeds. */
  | { readonly event: "refused"; readonly port: number; readonly message: string; readonly hint: string | null };

/** Ports that are being forwarded. Dispose it before its cluster: that closes the ports and resets their connections. */
export interface TaskForward extends AsyncDisposable {
  /** In the order of the options. */
  readonly ports: readonly ForwardedPort[];
  /** Resolves once the ports are closed by disposal or the signal. Rejects with `task.not-running` if the service is removed. */
  readonly ended: Promise<void>;
}
