import type { ProviderPlugin } from "../providers/provider.ts";
import type { Connect } from "../ssh/connection.ts";
import type { RefusedLogins } from "../ssh/openssh/refused-logins.ts";
import type { Clock } from "../util/async/clock.ts";
import type { ProbePort } from "../util/net/probe-port.ts";
import type { ReadPage } from "../util/net/read-page.ts";
import type { RejectsAtOnce } from "../util/net/rejects-at-once.ts";
import type { RunProcess } from "../util/process/processes.ts";
import type { Surroundings } from "../util/process/surroundings.ts";
import type { Secret } from "../util/secret.ts";
import type { Emit } from "./events.ts";
import type { PluginSource } from "./offered-provider.ts";
import type { Store } from "./store.ts";

/** The available providers by name; each is loaded when a cluster needs it. */
export type ProviderRegistry = Readonly<Record<string, () => Promise<ProviderPlugin>>>;

/** The library's external dependencies. */
export interface Dependencies extends Surroundings {
  readonly clock: Clock;
  /** A number in [0, 1), for jitter. */
  readonly random: () => number;
  readonly run: RunProcess;
  readonly emit: Emit;
  readonly providers: ProviderRegistry;
  /** Finds third-party providers; absent to use only `providers`. */
  readonly plugins?: PluginSource;
  /** Asks for the passphrase of a cluster's encrypted keys; resolves with `undefined` if the user cannot be asked. */
  readonly askPassphrase?: ((cluster: string) => Promise<Secret | undefined>) | undefined;
  /** The command as the user typed it, for the journal; absent if an argument may be a secret. */
  readonly typed?: string | undefined;
  /** How long a command waits for another one's lock, in milliseconds; by default, only commands on stacks wait. */
  readonly lockWaitMs?: number | undefined;
  /** Whether a change that breaks something is kept, and does not fail. */
  readonly allowOutage?: boolean | undefined;
  /** Opens one SSH connection. */
  readonly connect: Connect;
  /** Keeps one command from repeating a login of the operator that was refused; absent if every login is tried. */
  readonly refusedLogins?: RefusedLogins | undefined;
  /** Reads public pages; absent to look up nothing on the internet. */
  readonly readPage?: ReadPage;
  /** Sends a request through a balancer that is being edited; absent to send none. */
  readonly probePort?: ProbePort;
  /** Connects to a balancer that sends PROXY headers; absent to leave that check out. */
  readonly rejectsAtOnce?: RejectsAtOnce;
  /** Where journals, locks and cluster files are kept. */
  readonly store: Store;
}

/** Where a cluster's description came from; the path of a file is absolute here. */
export type SpecSource =
  | { readonly kind: "file"; readonly path: string }
  | {
      readonly kind: "template";
      readonly name: string;
      /** The provider's options that stay as an earlier release's template had them, so that the cluster keeps its machines. */
      readonly keeps?: readonly string[];
    };
