import type { DnsTarget } from "../../providers/dns/dns.ts";
import type { ResourceProblem } from "../../providers/resources/resource.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import type { ClusterContext } from "../context.ts";
import { machinesIn, type Observed } from "../observe/observed.ts";
import type { ResourceContext } from "../resources/scope.ts";
import type { BalancerStatus } from "./balancer.ts";
import { type KnownServices, type ServicesStatus, servicesStatus } from "./services.ts";

/** What works at one moment. `status`, `doctor`, the page, the watcher and the verdict on every change all judge this. */
export interface Picture {
  /** The machines, their nodes and the quorum. */
  readonly observed: Observed;
  readonly services: ServicesStatus;
  /** Absent if the cluster file has none. */
  readonly balancer: BalancerStatus | undefined;
  /** Absent if the cluster file has none, or they were not asked for. */
  readonly records?: RecordsStatus | undefined;
  /** By service id. Only a picture that is taken before a change has them. */
  readonly ownCrashes?: ReadonlyMap<string, OwnCrash>;
  /** By service id. Only a picture that is taken during a command has them. */
  readonly relapses?: ReadonlyMap<string, readonly Relapse[]>;
}

/** A replica that has crashed since the command restarted it, and whose present task has yet to outlive that crash. */
export interface Relapse {
  /** The task that it had before the command. */
  readonly original: TaskDetails;
  /** How long its next task must stay up, in milliseconds; 0 if the crash is no evidence against the command. */
  readonly proofMs: number;
  /** How long the longest-lived of its crashed tasks ran, in milliseconds. */
  readonly lifeMs: number;
}

/** A crash loop that the running command has not caused. */
export interface OwnCrash {
  /** What shows that. */
  readonly why: string;
  /** How long its tasks were seen to last, in milliseconds. */
  readonly livedMs: number;
  /** The replicas that were seen crashing. */
  readonly slots: ReadonlySet<string>;
  /** How long each replica was seen to run, in milliseconds. */
  readonly longestMs: ReadonlyMap<string, number>;
}

/** The DNS names of the cluster file, as the DNS service has them. */
export interface RecordsStatus {
  readonly names: readonly {
    /** With its zone. */
    readonly name: string;
    readonly target: DnsTarget;
    readonly values: readonly string[];
    /** Why clients do not get these values. */
    readonly obstacle: ResourceProblem | undefined;
  }[];
  /** Why the DNS service could not be asked. */
  readonly error?: string;
}

/** The context for taking a picture. */
export type PictureContext = ResourceContext & Pick<ClusterContext, "vault">;

/** What the caller knows already, and so is not asked again. */
interface Known extends KnownServices {
  readonly balancer?: Promise<BalancerStatus | undefined> | undefined;
}

/** Completes an observation. Changes nothing; what cannot be asked is unknown in the picture, and no error. */
export async function takePicture(
  context: PictureContext,
  observed: Observed,
  known: Known,
  signal: AbortSignal,
): Promise<Picture> {
  const askBalancer = async (): Promise<BalancerStatus> =>
    (await known.balancer) ?? (await import("./balancer.ts")).balancerStatus(context, machinesIn(observed), signal);
  const [services, balancer] = await Promise.all([
    servicesStatus(context, observed, signal, known),
    context.spec.balancer && askBalancer(),
  ]);
  return { observed, services, balancer };
}

/** Why a picture has nothing of the swarm's services; `undefined` if it has them. */
export function whyUnseen({ observed, services }: Pick<Picture, "observed" | "services">): string | undefined {
  return observed.nodes ? services.error : (observed.swarmError ?? "no manager answers");
}

/** Tells the tasks that run and are meant to. */
export function upIn({ observed: { nodes = [] } }: Pick<Picture, "observed">): (task: TaskDetails) => boolean {
  const alive = new Set(nodes.flatMap(({ id, status }) => (status === "down" ? [] : id)));
  return ({ state, isEnding, nodeId }) => state === "running" && !isEnding && alive.has(nodeId);
}
