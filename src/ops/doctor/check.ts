import type { Finding } from "../../core/plan/planned.ts";
import type { Home } from "../../state/home/home.ts";
import type { HostView } from "../../util/process/this-host.ts";

/** What the checks of this host work with. */
export interface CheckContext {
  readonly host: HostView;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Finds the folder with the state of all clusters. */
  readonly home: () => Promise<Home>;
  /** The providers of the clusters that are known here; none if there is no cluster yet. */
  readonly providers: () => Promise<ReadonlySet<string>>;
}

/** One check. It only reads. */
export interface Check {
  /** Names it if it fails. */
  readonly title: string;
  /** Whether it is only about machines on this host. */
  readonly isLocal?: true;
  look(context: CheckContext): Promise<readonly Finding[]>;
}
