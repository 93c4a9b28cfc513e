import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { connectAsOperator } from "../../ssh/openssh/connect-as-operator.ts";
import { readSshSettings } from "../../ssh/openssh/settings.ts";
import { isTurnedAway } from "../../ssh/unreachable.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import type { HostEntry } from "../hosts.ts";
import { createEach, removeEach, removeOutcomes } from "../outcomes.ts";
import type {
  CreateOutcome,
  Machine,
  MachineRequest,
  Problem,
  Provider,
  ProviderContext,
  ProviderPlugin,
  ProviderSpec,
  RemoveOutcome,
} from "../provider.ts";
import { adoptHost } from "./adopt.ts";
import { hostOfMachine, providerName } from "./machine.ts";
import { markerFile, readMarker } from "./marker.ts";
import { type AdoptedHost, type Memory, openMemory } from "./memory.ts";
import { observeAdopted, observeLinked, observeUnknown } from "./observe.ts";
import { releaseHost } from "./release.ts";
import { Releases } from "./released.ts";
import { wayTo } from "./route.ts";

/** The provider has no options of its own: its settings are with the hosts and in the `ssh` block. */
export const sshOptions = z.strictObject({});

/** How many hosts are contacted in parallel. */
const parallel = 16;

/** Existing hosts: they are adopted into the cluster and released again, never created or destroyed. */
export const ssh: ProviderPlugin = {
  name: providerName,
  title: "Existing hosts, over SSH",
  pace: { pollMs: 1000, batch: 1, parallel: parallel },
  hostKeys: "own",
  firewall: "host",
  machines: "taken",
  account: { what: "existing hosts", credentials: [], settings: [] },
  options: sshOptions,
  describe: () => ({ image: "", region: "", defaultSize: "" }),
  open: async (context) => openSsh(context),
};

function openSsh(context: ProviderContext): Provider {
  const { cluster } = context;
  const memory = cluster && openMemory(cluster.folder);
  const open: Omit<Open, "memory"> = { context, unreachable: new Map(), notOurs: new Map(), releases: new Releases() };
  return {
    name: providerName,
    check: async (spec, signal) => await check(context, spec, signal),
    list: async (clusterId, signal) => (memory ? await list(clusterId, { ...open, memory }, signal) : []),
    clusters: async (name, signal) => await clusters(name, context, signal),
    create: async (requests, signal) => await create(requests, { ...open, memory: must(memory) }, signal),
    remember: async (machine) => await remember(machine, must(memory)),
    remove: async (machines, signal) => await remove(machines, { ...open, memory: must(memory) }, signal),
    [Symbol.asyncDispose]: async () => {},
  };
}

/** Hosts that recently did not answer, by id, with the time until which they are skipped: one command lists several times. */
type Unreachable = Map<string, { readonly machine: Machine; readonly untilMs: number }>;

/** How long a host that did not answer is skipped. */
const skipMs = 10_000;

interface Open {
  readonly context: ProviderContext;
  readonly memory: Memory;
  readonly unreachable: Unreachable;
  /** Until when a host that is not remembered is not asked whether another copy has adopted it, by name. */
  readonly notOurs: Map<string, number>;
  readonly releases: Releases;
}

/** How long such a host is left alone, in milliseconds: it refuses the login, and may ban whoever keeps trying. */
const notOursMs = 300_000;

function leaveAlone({ context, notOurs }: Open, hosts: readonly { readonly name: string }[]): void {
  for (const { name } of hosts) notOurs.set(name, context.clock.elapsed() + notOursMs);
}

function must(memory: Memory | undefined): Memory {
  if (memory) return memory;
  throw new BeltError("internal", "the provider was opened without a cluster, so it cannot adopt hosts");
}

async function check(context: ProviderContext, spec: ProviderSpec, signal: AbortSignal): Promise<readonly Problem[]> {
  const sized = spec.requests.flatMap(({ name, size }) => (size === undefined ? [] : [{ name, size }]));
  const problems = sized.map(({ name, size }) => ({
    message: `${name} cannot have the size ${size}: existing hosts have no sizes`,
    hint: "In the cluster file, remove size from the groups that use the ssh provider.",
  }));
  const [first] = context.cluster?.hosts ?? [];
  if (!first) return problems;
  return await readSshSettings(wayTo(first), context, signal).then(
    () => problems,
    (error: unknown) => {
      if (!(error instanceof BeltError)) throw error;
      return [...problems, { message: error.message, hint: error.hint ?? "Install the OpenSSH client." }];
    },
  );
}

async function list(clusterId: string, open: Open, signal: AbortSignal): Promise<readonly Machine[]> {
  const { context, memory, unreachable, notOurs, releases } = open;
  const { cluster } = context;
  if (!cluster) return [];
  const observer = { context, cluster, releases };
  const adopted = (await memory.list()).filter((host) => host.clusterId === clusterId);
  const names = new Set(adopted.map(({ name }) => name));
  const linked = cluster.hosts.filter(isLinked).filter(({ name }) => !names.has(name));
  const unknown = cluster.hosts.filter(
    ({ name, node }) => node === undefined && !names.has(name) && (notOurs.get(name) ?? 0) <= context.clock.elapsed(),
  );
  const probes = [
    ...adopted.map((host) => async () => {
      const before = unreachable.get(host.id);
      if (before && before.untilMs > context.clock.elapsed()) return before.machine;
      const machine = await observeAdopted(host, observer, signal);
      if (!machine && host.pending) memory.dismiss(host.id);
      if (!machine) leaveAlone(open, [host]);
      if (machine?.state.kind === "failed")
        unreachable.set(host.id, { machine, untilMs: context.clock.elapsed() + skipMs });
      return machine;
    }),
    ...unknown.map((entry) => async () => {
      const usualUser = (adopted.find(({ group }) => group === entry.group) ?? adopted[0])?.user;
      const machine = cluster.hasMachines?.()
        ? await observeUnknown(entry, { clusterId, usualUser }, observer, signal)
        : undefined;
      if (!machine) leaveAlone(open, [entry]);
      return machine;
    }),
    ...linked.map((entry) => () => observeLinked(entry, clusterId, observer, signal)),
  ];
  const seen = await mapBounded(probes, parallel, async (probe) => await probe());
  signal.throwIfAborted();
  const found = seen.flatMap((result) => {
    if (result.status === "rejected") throw result.reason;
    return result.value ?? [];
  });
  const machines = followOthers(found, adopted, open);
  releases.noteList(machines);
  return machines;
}

/** Notes what other copies of the cluster have adopted and released, and returns the machines that are left. */
function followOthers(
  found: readonly Machine[],
  adopted: readonly AdoptedHost[],
  { context, memory, releases }: Open,
): readonly Machine[] {
  const known = new Map(adopted.map(({ name, id }) => [name, id]));
  const inFile = new Set(context.cluster?.hosts.map(({ name }) => name));
  const holders = Map.groupBy([...adopted, ...found], ({ id }) => id);
  return found.flatMap((machine): Machine | [] => {
    const { name, id, state, given } = machine;
    if (state.kind === "failed" && !inFile.has(name) && releases.has(id)) {
      memory.retire(id);
      return [];
    }
    if (!given?.taken || known.get(name) === id) return machine;
    // Connections are shared by id, so a host with another one's id could get what is meant for that one.
    if (!id.startsWith("ssh-") || holders.get(id)?.some((other) => other.name !== name)) {
      const reason = `${markerFile} on ${name} has the id of another machine`;
      return { ...machine, id: known.get(name) ?? `unknown ${name}`, state: { kind: "failed", reason } };
    }
    memory.renew(hostOfMachine(machine, given));
    return machine;
  });
}

function isLinked(entry: HostEntry): entry is HostEntry & { readonly node: string } {
  return entry.node !== undefined;
}

/** Each host itself stores which cluster it belongs to; hosts that do not answer are skipped. */
async function clusters(name: string, context: ProviderContext, signal: AbortSignal): Promise<readonly string[]> {
  const results = await mapBounded(context.cluster?.hosts ?? [], parallel, async (entry) => {
    const way = wayTo(entry);
    const { user } = await readSshSettings(way, context, signal);
    const login = { name: entry.name, host: way, user, hostKeys: "strict" } as const;
    await using connection = await connectAsOperator(login, context, signal);
    return await readMarker(connection, signal);
  });
  signal.throwIfAborted();
  const markers = results.flatMap((result) => (result.status === "fulfilled" && result.value ? [result.value] : []));
  return [...new Set(markers.filter(({ clusterName }) => clusterName === name).map(({ clusterId }) => clusterId))];
}

async function create(
  requests: readonly MachineRequest[],
  open: Open,
  signal: AbortSignal,
): Promise<readonly CreateOutcome[]> {
  signal.throwIfAborted();
  open.unreachable.clear();
  leaveAlone(open, requests);
  const known = new Set((await open.memory.list()).flatMap(({ name, pending }) => (pending ? [] : name)));
  const outcomes = await createEach(requests, parallel, (request) =>
    known.has(request.name) ? adoptAgain(request, open, signal) : adoptHost(request, open, signal),
  );
  signal.throwIfAborted();
  return outcomes;
}

/** How long a host of the cluster that closes its port gets to come back, as from a reboot, in milliseconds. */
const returnMs = 15_000;

/** Adopts a host of the cluster that did not let belt in. It gets two tries: many quick ones could get this address banned. */
async function adoptAgain(request: MachineRequest, open: Open, signal: AbortSignal): Promise<CreateOutcome> {
  try {
    return await adoptHost(request, open, signal);
  } catch (error) {
    if (!isTurnedAway(error)) throw error;
    open.context.note?.(`${request.name} did not accept the SSH connection; retrying once in ${returnMs / 1000} s`);
  }
  await open.context.clock.sleep(returnMs, signal);
  return await adoptHost(request, open, signal).catch((error: unknown) => {
    if (!isBeltError(error)) throw error;
    throw new BeltError(error.code, error.message, { cause: error.cause, ...(error.hint && { hint: error.hint }) });
  });
}

/** The file may drop a host that has moved: it must still be found then. One that was brought up is no longer pending. */
async function remember({ id, given, publicAddress, privateAddress, port }: Machine, memory: Memory): Promise<void> {
  await memory.save();
  const host = (await memory.list()).find((one) => one.id === id);
  if (!host || !given) return;
  const { way, hostname, jump } = given;
  const now = {
    ...host,
    address: way.address,
    hostname,
    port,
    jump,
    publicAddress,
    privateAddress,
    pending: undefined,
  };
  if (!isDeepStrictEqual(withoutGaps(now), withoutGaps(host))) await memory.put(now);
}

function withoutGaps(host: AdoptedHost): object {
  return Object.fromEntries(Object.entries(host).filter(([, value]) => value !== undefined));
}

async function remove(
  machines: readonly Machine[],
  open: Open,
  signal: AbortSignal,
): Promise<readonly RemoveOutcome[]> {
  const { context, memory, releases } = open;
  const { cluster } = context;
  leaveAlone(open, machines);
  await releases.exclude(machines);
  const errors = await removeEach(machines, parallel, async (machine) => {
    if (cluster) await releaseHost(machine, { context, cluster, memory }, signal);
  });
  signal.throwIfAborted();
  const outcomes = removeOutcomes(machines, errors);
  const released = outcomes.flatMap(({ kind, machine }) => (kind === "removed" && machine.given?.taken ? machine : []));
  if (cluster) await releases.tell(released, cluster, signal);
  return outcomes;
}
