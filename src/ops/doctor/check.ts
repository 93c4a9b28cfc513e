import type { Finding } from "../../core/plan/planned.ts";
import type { Problem } from "../../providers/provider.ts";
import type { Home } from "../../state/home/home.ts";
import type { HostView } from "../../util/process/this-host.ts";

/** What the checks of this host work with. */
export interface CheckContext {
  readonly host: HostView;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Finds the folder with the state of all clusters. */
  readonly home: () => Promise<Home>;
  /** The providers of the clusters that are known here; without any, `docker` if a first one would get that. */
  readonly providers: () => Promise<ReadonlySet<string>>;
  /** What a provider of machines on this host lacks here. */
  readonly problemsOf?: (provider: string) => Promise<readonly Problem[]>;
}

/** One check. It only reads. */
export interface Check {
  /** Names it if it fails. */
  readonly title: string;
  /** Whether it is only about machines on this host. */
  readonly isLocal?: true;
  look(context: CheckContext): Promise<readonly Finding[]>;
}
