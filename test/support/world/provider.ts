import { z } from "zod";
import type {
  CreateOutcome,
  Machine,
  MachineRequest,
  Provider,
  ProviderPlugin,
  RemoveOutcome,
  ReservedAddresses,
  ResizeControl,
} from "../../../src/providers/provider.ts";
import { balancerKind } from "../../../src/providers/resources/balancer-kind.ts";
import { diskKind } from "../../../src/providers/resources/disk-kind.ts";
import { kindsOf } from "../../../src/providers/resources/shared.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { hostnameOf, login } from "../unlike.ts";
import { aMachine } from "../world.ts";
import { worldBalancer, worldDns } from "./balancer.ts";
import { worldDisks } from "./disks.ts";
import { mustHave } from "./host.ts";
import { powerIn, started } from "./power.ts";
import { type Around, changeWorld, countLook, handled, readWorld, type World } from "./state.ts";

/** What a world's provider can. */
export interface WorldTraits {
  /** Whether host names equal belt's names, and root logs in on port 22 at a machine's only address, as programs of releases expect. */
  readonly isUniform?: boolean;
  /** Whether a new size means that a machine is off for a moment; without it sizes cannot be changed. */
  readonly resizeRestarts?: boolean;
  /** The machines that get no other size, for want of room. */
  readonly full?: readonly string[];
  /** How long after their creation these machines get their private interface, in milliseconds. */
  readonly lateInterfaces?: Readonly<Record<string, number>>;
  /** Whether machines can be powered off and on. */
  readonly hasPower?: true;
  /** What keeps its machines' addresses; without it they have none of their own. */
  readonly addresses?: ReservedAddresses;
  /** Who closes its machines' ports. Its hosts have no firewall: only a look at the plan can say `host`. */
  readonly firewall?: ProviderPlugin["firewall"];
  /** Whether it has a balancer and a DNS service. */
  readonly balances?: boolean;
  readonly hasDisks?: boolean;
  /** The default image; without it machines have none. */
  readonly image?: string;
}

/** A provider whose machines are lines of the world's file; every change that takes effect is in the world's ledger. */
export function worldProvider(
  folder: string,
  {
    isUniform = false,
    lateInterfaces = {},
    resizeRestarts,
    full = [],
    hasPower,
    addresses,
    firewall = "none",
    image,
    balances,
    hasDisks,
  }: WorldTraits = {},
  around: Around = { now: Date.now },
): ProviderPlugin {
  return {
    name: "world",
    title: "Machines of a test's world",
    hostKeys: "each",
    firewall,
    ...(balances && { balances, dnsService: worldDns(folder, around) }),
    ...(hasDisks && { hasDisks }),
    pace: { pollMs: 20, batch: 2, parallel: 2 },
    options: image === undefined ? z.strictObject({}) : z.strictObject({ image: z.string().default(image) }),
    describe: (options) => ({ image: imageIn(options), region: "", defaultSize: "1gb" }),
    open: async () => {
      const plain = {
        ...openWorld(folder, around, { isUniform, lateInterfaces }),
        ...(addresses ? { addresses } : {}),
        ...(hasPower ? { power: powerIn(folder) } : {}),
      };
      const optional = [
        ...(balances ? [balancerKind(worldBalancer(folder, around))] : []),
        ...(hasDisks ? [diskKind(worldDisks(folder))] : []),
      ];
      const provider = optional.length > 0 ? { ...plain, resources: [...kindsOf(plain), ...optional] } : plain;
      return resizeRestarts === undefined ? provider : { ...provider, resize: resizeIn(folder, resizeRestarts, full) };
    },
  };
}

function imageIn(options: unknown): string {
  return z.object({ image: z.string() }).safeParse(options).data?.image ?? "";
}

function openWorld(folder: string, around: Around, traits: WorldTraits): Provider {
  const call = <T>(title: string, effect: () => T): Promise<T> => handled(folder, around, title, effect);
  return {
    name: "world",
    check: async ({ requests }) => {
      const odd = requests.flatMap(({ size }) => (size === undefined || /^\d+gb$/.test(size) ? [] : size));
      return odd.map((size) => ({ message: `"${size}" is no size`, hint: "Write 1gb." }));
    },
    list: (clusterId) =>
      call("list", () => {
        countLook(folder, "list");
        const all = Object.values(readWorld(folder).machines).map(({ machine }) => machine);
        return all.filter((machine) => machine.clusterId === clusterId);
      }),
    clusters: async (name) => {
      const all = Object.values(readWorld(folder).machines).map(({ machine }) => machine);
      return [...new Set(all.filter(({ clusterName }) => clusterName === name).map(({ clusterId }) => clusterId))];
    },
    create: (requests) =>
      Promise.all(requests.map((request) => call(`create ${request.name}`, () => create(folder, request, traits)))),
    remove: (machines) =>
      Promise.all(machines.map((machine) => call(`remove ${machine.name}`, () => remove(folder, machine)))),
    shared: {
      inspect: async () => [],
      ensure: ({ clusterId }) =>
        call("share", () =>
          changeWorld(folder, ({ shared, ledger }) => ({
            shared: [...new Set([...shared, clusterId])],
            ledger: [...ledger, "share world"],
          })),
        ),
      remove: async (clusterId) => {
        const removed = (await readWorld(folder)).shared.includes(clusterId) ? ["the network"] : [];
        await call("unshare", () =>
          changeWorld(folder, ({ shared, ledger }) =>
            shared.includes(clusterId)
              ? { shared: shared.filter((id) => id !== clusterId), ledger: [...ledger, "unshare world"] }
              : {},
          ),
        );
        return removed;
      },
    },
    [Symbol.asyncDispose]: async () => {},
  };
}

/** A size that the provider has, but no room for. */
export const soldOut = "99gb";

/** A size that is too small for what the machine runs, which the provider knows beforehand. */
export const tooSmall = "0gb";

function resizeIn(folder: string, restarts: boolean, full: readonly string[]): ResizeControl {
  return {
    restarts,
    check: async ({ name }, size) =>
      size === tooSmall ? { message: `${name} needs more than ${size}`, hint: "Choose a larger size." } : undefined,
    resize: async ({ name }, size) =>
      changeWorld(folder, ({ machines, ledger }) => {
        if (size === soldOut || full.includes(name))
          throw new BeltError("provider.capacity", `no host has room for ${size}`);
        const own = mustHave(machines, name);
        const machine = { ...(restarts ? started(own.machine, { ledger }) : own.machine), size };
        return { machines: { ...machines, [name]: { ...own, machine } }, ledger: [...ledger, `resize ${name}`] };
      }),
  };
}

function remove(folder: string, machine: Machine): RemoveOutcome {
  if (machine.given?.taken === false) return { kind: "removed", machine }; // a host of its own that the file goes on naming
  changeWorld(folder, ({ machines: { [machine.name]: gone, ...rest }, ledger }) =>
    gone ? { machines: rest, ledger: [...ledger, `remove ${machine.name}`] } : {},
  );
  return { kind: "removed", machine };
}

function create(folder: string, request: MachineRequest, { isUniform, lateInterfaces }: WorldTraits): CreateOutcome {
  const { name, group, clusterId, clusterName, specHash, authorizedKeys } = request;
  const known = readWorld(folder).machines[name];
  if (known) return { kind: "exists", machine: known.machine };
  const number = readWorld(folder).ledger.length + 1;
  const lateMs = lateInterfaces?.[name];
  const address = freeAddress(readWorld(folder), name);
  const machine = aMachine(
    name,
    { kind: "running" },
    {
      id: `${name}-${number}`,
      group,
      clusterId,
      clusterName,
      specHash,
      provider: "world",
      image: imageIn(request.options),
      ...(imageIn(request.options) === "" ? {} : { imageId: `build-of-${imageIn(request.options)}` }),
      region: "",
      size: request.size ?? "1gb",
      ...(!isUniform && login),
      publicAddress: isUniform ? address : address.replace("10.9.0.", "203.0.113."),
      privateAddress: address,
      hostKey: request.hostKey.publicKey,
    },
  );
  changeWorld(folder, ({ machines, leases, ledger, nowMs }) => ({
    leases: { ...leases, [name]: address },
    machines: {
      ...machines,
      [name]: {
        machine,
        ...(!isUniform && { hostname: hostnameOf(name) }),
        authorizedKeys,
        configured: false,
        local: undefined,
        swarmId: undefined,
        ...(lateMs !== undefined && { interfaceAtMs: nowMs + lateMs }),
      },
    },
    ledger: [...ledger, `create ${name}`],
  }));
  return { kind: "accepted", machine };
}

/**
 * The name's last address if it is free, else the lowest free one, which a removed machine may have had. Machines are created in
 * any order, and the world cannot move a restored swarm to another address.
 */
function freeAddress({ machines, leases }: World, name: string): string {
  const taken = new Set(Object.values(machines).map(({ machine }) => machine.privateAddress));
  const all = Array.from({ length: 250 }, (_, index) => `10.9.0.${index + 1}`);
  return [leases?.[name], ...all].find((address) => address && !taken.has(address)) ?? "";
}
