import { newHost } from "../core/hosts/adopt/new-hosts.ts";
import { type ProbeOptions, probeHosts } from "../core/hosts/adopt/probe-hosts.ts";
import { reportWaiting } from "../core/sessions.ts";
import type { Dependencies } from "../state/dependencies.ts";
import { clusterFolder, type Home } from "../state/home/home.ts";
import { openJournal } from "../state/journal/journal.ts";
import { once } from "../util/async/concurrency.ts";
import type { Cluster } from "./types.ts";
import type { InspectedHost } from "./workspace.ts";

/** How hosts are reached, and the cluster that is to take them. */
interface Inspecting extends Pick<ProbeOptions, "hostKeys" | "jump"> {
  readonly of: { readonly cluster: Cluster; readonly home: Home } | undefined;
}

/** Inspects hosts without changing them. Those of the cluster's file are judged as its plan judges them. @throws BeltError `usage.invalid` */
export async function inspectHosts(
  names: readonly string[],
  { of, ...options }: Inspecting,
  deps: Dependencies,
  signal: AbortSignal,
): Promise<readonly InspectedHost[]> {
  const probing = { ...deps, onWaiting: reportWaiting(deps) };
  if (!of) return await probeHosts(names, { ...options, spec: undefined }, probing, signal);
  const { cluster, home } = of;
  const { id, spec } = cluster;
  const journal = await openJournal(deps.store.journal(clusterFolder(home, spec.name).journal), deps.clock);
  const nodes = once(async () => (await cluster.observe({ swarm: true }, signal)).nodes);
  const planned: ProbeOptions["planned"] = (machine) => newHost({ id, spec, journal }, machine, nodes);
  return await probeHosts(names, { ...options, spec, planned }, probing, signal);
}
