import {
  checkWith,
  distinct,
  machineCountOf,
  newMachines,
  optionBlocks,
  poolProblems,
  refusalAsProblem,
  subnetProblems,
} from "../cloud/check.ts";
import { tenantOf } from "../cloud/names.ts";
import { oldestSystems } from "../oldest-systems.ts";
import type { PlannedMachine, Problem, ProviderSpec } from "../provider.ts";
import type { Build, Image } from "./catalog.ts";
import type { Cloud } from "./cloud.ts";
import { listOwn } from "./network/items.ts";
import { ownerOfAddress, ownerOfPort } from "./network/ports.ts";
import { externalNetwork, namedGroups, namedSite, ownNetwork } from "./network/site.ts";
import { defaultRange, hasOwnNetwork, optionsOf, sizesOf } from "./options.ts";
import { typedVolumes, userDataParts, withSecret } from "./order.ts";
import { computeShortages, networkShortages, volumeShortages } from "./quotas.ts";
import { diskNeeds } from "./resources/disk.ts";
import { firewallNeeds } from "./resources/firewall.ts";
import { lacksGroup } from "./resources/placement.ts";

/** Finds everything that would make a creation fail: credentials, services and their versions, names, the network, quotas. */
export async function findProblems(cloud: Cloud, spec: ProviderSpec, signal: AbortSignal): Promise<readonly Problem[]> {
  const { client } = cloud;
  const env = await withSecret(cloud).catch(() => cloud.env); // the first call reports a missing login
  const userData = optionBlocks(spec).map((options) => userDataParts({ options, name: "check", authorizedKeys: [] }));
  return await checkWith({ env }, userData, async () => {
    const { roles, endpoint } = await client.session(signal);
    for (const service of ["compute", "network", "image"] as const) endpoint(service);
    if (roles.join() === "reader")
      return [
        {
          message: "the OpenStack credentials may only read: their role is reader",
          hint: "See: belt policy openstack",
        },
      ];
    const machines = await newMachines(cloud.inventory, spec, signal);
    const found = [serverProblems(cloud, spec, machines, signal), networkProblems(cloud, spec, machines, signal)];
    return (await Promise.all(found.map((problems) => problems.catch(refusalAsProblem)))).flat();
  });
}

/** Says which flavor an amount of memory is, because that decides the bill. Warns of an image of another system, and of a connection that is not protected. */
export async function advise(
  { client, catalog }: Cloud,
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const amounts = [...new Set(spec.requests.flatMap(sizesOf))].filter((size) => /^\d+[mg]b$/i.test(size));
  const flavors = await Promise.all(amounts.map((size) => catalog.flavor(size, signal).catch(() => undefined)));
  const names = new Set(spec.requests.map(({ options }) => optionsOf(options).image));
  const images = await Promise.all([...names].map((name) => catalog.image(name, signal).catch(() => undefined)));
  const login = await client.login().catch(() => undefined); // each failure is a problem of the check
  const insecure = {
    message:
      "the connection to OpenStack is not verified: anyone on the way can take the credentials and the machines' first host keys",
    hint: "set OS_CACERT to the cloud's certificate authority, and remove OS_INSECURE or verify: false",
  };
  return [
    ...amounts.flatMap((size, index) => {
      const { name = size, vcpus, ram } = flavors[index] ?? {};
      const message = `the size ${size} is the flavor ${name} here, with ${vcpus} vCPU and ${ram} MiB`;
      return name === size ? [] : { message, hint: "to choose another, set size to its name" };
    }),
    ...images.flatMap((image) => (image && isOtherSystem(image) ? otherSystem(image) : [])),
    ...(login?.isInsecure ? [insecure] : []),
  ];
}

/** Only what an image says of itself counts; the bootstrap asks the machine. */
function isOtherSystem({ os_distro: system, os_version: version }: Image): boolean {
  const [, oldest] = Object.entries(oldestSystems).find(([id]) => id === system?.toLowerCase()) ?? [];
  return Boolean(system) && (oldest === undefined || Number.parseFloat(version ?? "") < Number(oldest));
}

function otherSystem({ name, os_distro: system, os_version: version }: Image): Problem {
  return {
    message: `the image ${name} says that it is ${[system, version].filter(Boolean).join(" ")}, where belt cannot install Docker Engine`,
    hint: "choose a current Debian or Ubuntu, unless the image has the engine already",
  };
}

async function serverProblems(
  { client, catalog }: Cloud,
  spec: ProviderSpec,
  machines: readonly PlannedMachine[],
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const problems: Problem[] = [];
  const attempt = <T>(work: Promise<T>): Promise<T | undefined> =>
    work.catch((error: unknown) => void problems.push(...refusalAsProblem(error)));
  const builds: Build[] = [];
  for (const machine of machines) {
    const { image } = optionsOf(machine.options);
    const [[own]] = await Promise.all([
      Promise.all(sizesOf(machine).map((size) => attempt(catalog.build(size, machine.options, signal)))),
      attempt(catalog.image(image, signal)),
      attempt(catalog.zonesFor(machine, signal)),
    ]);
    if (own) builds.push(own);
    // A name that is unknown is looked up anew each time, and would be for each machine.
    if (problems.length > 0) return distinct(problems);
  }
  const sum = (amount: (build: Build) => number): number => builds.reduce((all, build) => all + amount(build), 0);
  const needs = {
    servers: builds.length,
    cores: sum(({ flavor }) => flavor.vcpus),
    mebibytes: sum(({ flavor }) => flavor.ram),
    groups: Number(await lacksGroup(client, spec, signal)),
  };
  const [boot, bootGiB] = [sum((build) => Number(build.bootGiB !== undefined)), sum((build) => build.bootGiB ?? 0)];
  if (boot === 0) return await computeShortages(client, needs, signal);
  const { volumeType } = optionsOf(tenantOf(spec).options);
  if (volumeType !== undefined) {
    await catalog.volumeType(volumeType, signal);
    const doing = "offer boot volumes of a chosen type";
    await client.change({ service: "compute", method: "GET", path: "/limits", headers: typedVolumes, doing }, signal);
  }
  const disks = await diskNeeds(client, spec.clusterName, machines, signal);
  return [
    ...(await computeShortages(client, needs, signal)),
    ...(await volumeShortages(client, { volumes: boot + disks.volumes, gibibytes: bootGiB + disks.gibibytes }, signal)),
  ];
}

async function networkProblems(
  { client }: Cloud,
  spec: ProviderSpec,
  machines: readonly PlannedMachine[],
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const { clusterId } = spec;
  const options = optionsOf(tenantOf(spec).options);
  const [named, own, firewall, ports, addresses] = await Promise.all([
    hasOwnNetwork(options) ? undefined : namedSite(client, options, signal),
    hasOwnNetwork(options) ? ownNetwork(client, clusterId, signal) : undefined,
    firewallNeeds(client, spec, signal),
    listOwn(client, "port", { clusterId }, signal),
    listOwn(client, "floatingip", { clusterId }, signal),
    namedGroups(client, options, signal),
  ]);
  if (own && !own.router?.external_gateway_info) await externalNetwork(client, options, signal);
  const without = (names: readonly string[]): number =>
    new Set(machines.map(({ name }) => name)).difference(new Set(names)).size;
  const isFloating = options.publicAddress && named?.publicAddress !== "fixed";
  const needs = {
    network: Number(own !== undefined && !own.network),
    subnet: Number(own !== undefined && !own.subnet),
    router: Number(own !== undefined && !own.router),
    security_group: firewall.groups,
    security_group_rule: firewall.rules,
    port: without(ports.map((port) => ownerOfPort(port).name)) + Number(own !== undefined && !own.router),
    floatingip: isFloating ? without(addresses.map((address) => ownerOfAddress(address, clusterId).name)) : 0,
  };
  const ranges = named?.subnets.map(({ cidr }) => cidr) ?? [own?.subnet?.cidr ?? options.ipRange ?? defaultRange];
  const [range = ""] = ranges;
  const hint = named ? "Choose a larger network." : "Set openstack.ipRange to a larger network.";
  return [
    ...poolProblems(spec, ranges),
    // Its first and last address, the router's, and one for DHCP.
    ...(ranges.length === 1 ? subnetProblems(machineCountOf(spec), { range, reserved: 4, hint }) : []),
    ...(own && !own.network && !options.publicAddress ? [unreachable] : []),
    ...(options.addresses?.managers && named?.publicAddress === "fixed" ? [notReservable] : []),
    ...(await networkShortages(client, needs, signal)),
  ];
}

const unreachable: Problem = {
  message: "nothing could reach machines without public addresses in a new network",
  hint: "Set openstack.network to a network that this host or ssh.jump reaches, or remove publicAddress: false.",
};

const notReservable: Problem = {
  message: "only floating IPs can be reserved, but machines get their public addresses from openstack.network itself",
  hint: "Remove openstack.addresses or openstack.network.",
};
