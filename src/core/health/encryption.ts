import type { Machine } from "../../providers/provider.ts";
import type { Requests } from "../../swarm/api/calls.ts";
import { isEncrypted } from "../../swarm/api/values.ts";
import { listNetworks, listServices } from "../../swarm/stacks/live.ts";
import { isOnNetwork } from "../../swarm/tasks/addresses.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { type Finding, warning } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { answerDeadlineMs, type EngineContext } from "../context.ts";
import { modulesScript } from "../hosts/inspect/host-script.ts";
import { mustRunScript } from "../hosts/steps/script.ts";
import type { Observed } from "../observe/observed.ts";
import { askNode } from "./obstacles.ts";
import { servicesStatus } from "./services.ts";

const maxAtOnce = 48;
const script = { title: "look at the kernel's modules", text: `PEEK=-n\n${modulesScript}`, readOnly: true };

/** Finds the machines whose kernel certainly cannot carry these encrypted networks. Their tasks run, and lose every packet. */
export async function unencryptable(
  { sessions }: EngineContext,
  { networks, machines }: { readonly networks: readonly string[]; readonly machines: readonly Machine[] },
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  if (networks.length === 0 || machines.length < 2) return [];
  const asked = await mapBounded(machines, maxAtOnce, async (machine) => {
    const fields = await mustRunScript(await sessions.connect(machine, answerDeadlineMs, signal), script, signal);
    return fields.get("missing")?.includes("esp4") && !fields.get("unloaded")?.includes("esp4") ? machine.name : [];
  });
  signal.throwIfAborted();
  const names = asked.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
  if (names.length === 0) return [];
  const what = `the kernel of ${compressNames(names)} has no esp4, so no traffic to or from other nodes passes in these encrypted networks: ${networks.join(", ")}`;
  const fix = "Boot a kernel with esp4, or use a network with another name and without the option encrypted.";
  return [warning("host.no-esp", names, what, fix)];
}

async function fromManager<T>(
  context: EngineContext,
  observed: Observed,
  list: (calls: Requests, signal: AbortSignal) => Promise<readonly T[]>,
  signal: AbortSignal,
): Promise<readonly T[]> {
  const nodeId = observed.machines.find(({ name }) => name === observed.by)?.node?.id ?? "";
  return (await askNode(context, { observed, nodeId }, list, signal)) ?? [];
}

/** The swarm's encrypted networks; none if no manager answers. */
export async function encryptedIn(
  context: EngineContext,
  observed: Observed,
  signal: AbortSignal,
): ReturnType<typeof listNetworks> {
  return (await fromManager(context, observed, listNetworks, signal)).filter(({ settings }) =>
    isEncrypted(settings["Options"]),
  );
}

/** {@link unencryptable} for a whole swarm. It is a problem where running tasks of such a network are cut off from each other. */
export async function encryptionFindings(
  context: EngineContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const ready = observed.machines.filter(({ node }) => node?.status === "ready");
  const networks = await encryptedIn(context, observed, signal);
  const machines = ready.flatMap(({ machine }) => machine ?? []);
  const [found] = await unencryptable(context, { networks: networks.map(({ name }) => name), machines }, signal);
  if (!found) return [];
  const [services, { tasks }] = await Promise.all([
    fromManager(context, observed, (calls, inner) => listServices(calls, {}, inner), signal),
    servicesStatus(context, observed, signal),
  ]);
  const isCut = networks.some(({ settings, id }) => {
    const members = services.filter(({ spec }) => isOnNetwork(spec, settings, id));
    const running = members.flatMap((one) => tasks.get(one.id) ?? []).filter(({ state }) => state === "running");
    const homes = ready.filter(({ node }) => running.some((task) => task.nodeId === node?.id));
    return homes.length > 1 && homes.some(({ name }) => found.machines?.includes(name));
  });
  return [isCut ? { ...found, severity: "problem" } : found];
}
