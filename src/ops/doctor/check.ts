import type { Problem } from "../../providers/provider.ts";
import type { Home } from "../../state/home/home.ts";
import type { Finding } from "../../util/finding.ts";
import type { HostView } from "../../util/process/this-host.ts";

/** The inputs of the checks that `belt doctor` makes on the host where belt runs. */
export interface CheckContext {
  readonly host: HostView;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Finds the folder with the state of all clusters. */
  readonly home: () => Promise<Home>;
  /** The providers of this host's clusters. With no cluster yet, `docker` if a new cluster would default to it. */
  readonly providers: () => Promise<ReadonlySet<string>>;
  /** The requirements that this host does not meet for a provider that runs machines on it. */
  readonly problemsOf?: (provider: string) => Promise<readonly Problem[]>;
}

/** A read-only check of this host. */
export interface Check {
  /** The name of the finding that is reported if `look` throws. */
  readonly title: string;
  /** Set if the check matters only for this provider. */
  readonly provider?: "docker" | "local";
  look(context: CheckContext): Promise<readonly Finding[]>;
}
