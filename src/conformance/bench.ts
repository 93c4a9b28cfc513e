import assert from "node:assert/strict";
import type { FirewallSpec } from "../providers/firewall-spec.ts";
import type {
  CreateOutcome,
  Machine,
  MachineRequest,
  PlannedMachine,
  Provider,
  ProviderSpec,
} from "../providers/provider.ts";
import type { DiskDriver } from "../providers/resources/disk.ts";
import type { DiskKind } from "../providers/resources/disk-kind.ts";
import { inOrder } from "../providers/resources/order.ts";
import type { ResourceKind } from "../providers/resources/resource.ts";
import { withResources } from "../providers/resources/shared.ts";
import { systemClock } from "../util/async/clock.ts";
import { randomHex } from "../util/random.ts";
import type { ProviderSubject } from "./subject.ts";

/** The test environment of the cases: the open provider under test, with the ids of two separate clusters. */
export class Bench {
  readonly subject: ProviderSubject;
  readonly clusterId = `conformance-${randomHex(4)}`;
  /** Another cluster, whose machines have the same names. */
  readonly otherId = `conformance-${randomHex(4)}`;
  readonly #pollMs: number;
  readonly #open = new Map<string, Promise<Provider>>();

  constructor(subject: ProviderSubject) {
    this.subject = subject;
    this.#pollMs = subject.patience?.pollMs ?? subject.plugin.pace.pollMs;
  }

  /** The provider for a cluster, opened at first use. */
  provider(clusterId = this.clusterId): Promise<Provider> {
    return this.#open.getOrInsertComputed(clusterId, () => this.subject.open(clusterId));
  }

  /** A valid request, in the first cluster. */
  request(name: string): MachineRequest {
    return this.subject.request(this.clusterId, name);
  }

  /** The provider's input about these machines before they are created. */
  spec(clusterId: string, names: readonly string[], change: Partial<ProviderSpec> = {}): ProviderSpec {
    const requests = names.map((name) => this.subject.request(clusterId, name));
    const [first] = requests;
    return {
      clusterId,
      clusterName: first?.clusterName ?? "conformance",
      requests: requests.map(planned),
      groups: [...new Set(requests.map(({ group }) => group))],
      authorizedKeys: async () => first?.authorizedKeys ?? [],
      firewall: this.firewall(["80"]),
      pools: [],
      options: first?.options,
      ...change,
    };
  }

  /** A firewall that opens these TCP ports to everyone, for a provider that enforces one. */
  firewall(ports: readonly string[]): FirewallSpec | undefined {
    if (this.subject.plugin.firewall === "none") return undefined;
    const { group } = this.request("a");
    const publish = ports.map((port) => ({
      protocol: "tcp" as const,
      from: Number(port),
      to: Number(port),
      sources: ["0.0.0.0/0"],
      groups: [group],
    }));
    return { operators: ["192.0.2.0/24"], engineForMembers: false, engineForOperators: false, publish };
  }

  async list(signal: AbortSignal, clusterId = this.clusterId): Promise<readonly Machine[]> {
    return await (await this.provider(clusterId)).list(clusterId, signal);
  }

  async find(name: string, signal: AbortSignal, clusterId = this.clusterId): Promise<Machine | undefined> {
    const [machine, ...others] = (await this.list(signal, clusterId)).filter((one) => one.name === name);
    assert.deepEqual(others, [], `${name} is listed more than once`);
    return machine;
  }

  /** A machine that must exist. */
  async must(name: string, signal: AbortSignal, clusterId = this.clusterId): Promise<Machine> {
    const machine = await this.find(name, signal, clusterId);
    assert.ok(machine, `${name} is not listed`);
    return machine;
  }

  /** Requests machines, after creating their shared parts, as beltkit does. */
  async create(requests: readonly MachineRequest[], signal: AbortSignal): Promise<readonly CreateOutcome[]> {
    const [first] = requests;
    const provider = await this.provider(first?.clusterId);
    const shared = provider.shared ?? (provider.resources && withResources(provider.resources).shared);
    if (first && shared) {
      const names = requests.map(({ name }) => name);
      await shared.ensure(this.spec(first.clusterId, names, { requests: requests.map(planned) }), signal);
    }
    return await provider.create(requests, signal);
  }

  /** A machine that runs and has an address; created if it does not exist. */
  async running(name: string, signal: AbortSignal, clusterId = this.clusterId): Promise<Machine> {
    if ((await this.find(name, signal, clusterId)) === undefined) {
      const [outcome] = await this.create([this.subject.request(clusterId, name)], signal);
      assert.ok(outcome, `create returned no outcome for ${name}`);
      if (outcome.kind === "refused") throw outcome.error;
    }
    return await this.eventually(
      `${name} to run with an address`,
      async () => {
        const machine = await this.find(name, signal, clusterId);
        if (machine?.state.kind === "failed") assert.fail(`${name} failed: ${machine.state.reason}`);
        return machine?.state.kind === "running" && addressOf(machine) !== undefined ? machine : undefined;
      },
      signal,
    );
  }

  /** Repeats `check` at the provider's pace until it returns something, or the case's deadline passes. */
  async eventually<T>(what: string, check: () => Promise<T | undefined | false>, signal: AbortSignal): Promise<T> {
    for (;;) {
      const seen = await check();
      if (seen !== undefined && seen !== false) return seen;
      try {
        await systemClock.sleep(this.#pollMs, signal);
      } catch (error) {
        throw new assert.AssertionError({ message: `gave up waiting for ${what}: ${String(error)}` });
      }
    }
  }

  /** Removes machines and waits until they are no longer listed. */
  async removeAll(clusterId: string, signal: AbortSignal): Promise<void> {
    const provider = await this.provider(clusterId);
    for (const outcome of await provider.remove(await provider.list(clusterId, signal), signal))
      if (outcome.kind === "failed") throw outcome.error;
    await this.eventually(
      "the last machine to be gone",
      async () => (await this.list(signal, clusterId)).length === 0,
      signal,
    );
  }

  /** Removes a cluster's machines and resources, in beltkit's order. Resolves with the names that its kinds return. */
  async tearDown(clusterId: string, signal: AbortSignal): Promise<readonly string[]> {
    const { resources, shared } = await this.provider(clusterId);
    const remove = async (isNow: (kind: ResourceKind) => boolean): Promise<readonly string[]> =>
      (await inOrder(resources?.filter(isNow) ?? [], "removal", (kind) => kind.remove(clusterId, signal))).flat();
    const first = await remove(({ stage }) => stage === "after");
    await this.removeAll(clusterId, signal);
    if (!resources) await shared?.remove(clusterId, signal);
    return [...first, ...(await remove(({ stage }) => stage !== "after"))];
  }

  /** Fails if `work` makes a mutating API call, where the subject counts them. */
  async changesNothing(what: string, work: () => Promise<unknown>): Promise<void> {
    const before = await this.subject.changes?.();
    await work();
    assert.equal(await this.subject.changes?.(), before, `${what} changed something`);
  }

  /** Removes everything that was created, and closes the provider. */
  async clear(signal: AbortSignal): Promise<void> {
    for (const [clusterId, opening] of this.#open) {
      const provider = await opening;
      await this.tearDown(clusterId, signal);
      const disks = diskDriverOf(provider);
      for (const disk of (await disks?.list(this.subject.request(clusterId, "a").clusterName, signal)) ?? []) {
        if (disk.clusterId !== clusterId) continue;
        await disks?.detach(disk, signal);
        await disks?.remove(disk, signal);
      }
      await provider[Symbol.asyncDispose]();
    }
  }
}

/** A provider's driver for disks, if it has one. */
export function diskDriverOf({ resources }: Provider): DiskDriver | undefined {
  return resources?.find((one): one is DiskKind => one.kind === "disk" && "driver" in one)?.driver;
}

/** A request in the form used before the machine is created. */
export function planned({ name, group, role, size, options }: MachineRequest): PlannedMachine {
  return { name, group, role, size, options };
}

/** The address at which beltkit would reach a machine. */
export function addressOf({ privateAddress, publicAddress }: Machine): string | undefined {
  return privateAddress ?? publicAddress;
}
