import { execFileSync } from "node:child_process";
import { existsSync, globSync } from "node:fs";
import { openServerRig } from "../../support/clouds/hetzner/server-rig.ts";
import { openGivenHosts } from "../../support/given-hosts.ts";
import { type LocalRoot, openLocalRoot } from "../../support/local.ts";
import { outside } from "../../support/outside.ts";
import { isBalancer } from "../checker/clients.ts";
import type { World } from "../checker/history.ts";

const { signal } = new AbortController();

/** The names of a world's machines, by group. */
export function groupsOf({ managers, balancers }: World): Readonly<Record<string, readonly string[]>> {
  const numbered = (prefix: string, length: number) => Array.from({ length }, (_, index) => `${prefix}${index + 1}`);
  return { managers: numbered("mg", managers), workers: numbered("node", 2), edge: numbered("lb", balancers) };
}

/**
 * Where machines come from. Each gives belt's environment, its part of the cluster file, and the list of machines with their
 * switches. The machines are removed at the end without belt, whatever state it has left them in.
 */
export const providers = {
  async local(stack: AsyncDisposableStack) {
    const root = stack.use(await openLocalRoot());
    return { env: { BELT_LOCAL_ROOT: root.path }, file: { provider: "local" }, list: () => machinesIn(root) };
  },

  async hosts(stack: AsyncDisposableStack, world: World, servers) {
    const names = Object.values(groupsOf(world)).flat();
    const { root, own, machines, run } = stack.use(await openGivenHosts(names, "debian-13-docker"));
    const [hosts, given] = [{}, {}];
    for (const machine of machines) {
      const { name, clusterId, user, port, privateAddress, publicAddress } = machine;
      // A file system of its own for the engine, which a fault can fill.
      const disk = `${root.path}/clusters/${clusterId}/machines/${name}/docker`;
      await root.provider.power.stop(machine, signal);
      execFileSync("mkfs.ext4", ["-q", "-m0", `${disk}.img`, "1G"]);
      execFileSync("mount", ["-o", "loop", `${disk}.img`, disk]);
      stack.defer(() => void execFileSync("umount", ["--lazy", disk]));
      await root.provider.power.start(machine, signal);
      // The relay carries only SSH, and a balancer must serve at the address that belt is given.
      const way =
        world.features.includes("distance") && !isBalancer(name)
          ? { address: servers.host, port: await servers.farPort({ host: publicAddress, port }) }
          : { address: publicAddress, port };
      hosts[name] = { ...way, user, privateAddress };
      given[name] = { user, port, disk, address: publicAddress, addresses: [way.address, privateAddress] };
    }
    for (const machine of machines) await run(machine, "true");
    const known = machines.map(({ name, hostKey }) => {
      const { address, port } = hosts[name];
      return `[${address}]:${port} ${hostKey}`;
    });
    await own.writeKnownHosts(known);
    const list = async () => (await machinesIn(root)).map((machine) => ({ ...machine, ...given[machine.name] }));
    return { env: { PATH: own.env["PATH"] }, file: { provider: "ssh" }, hosts, list };
  },

  async cloud(stack: AsyncDisposableStack) {
    const { cloud, hosts, variables } = stack.use(await openServerRig({ name: "shop", text: "" }));
    const headers = { Authorization: `Bearer ${variables.HCLOUD_TOKEN}` };
    const call = async (method: string, path: string) => {
      const response = await fetch(`${cloud.url}/v1/servers/${path}`, { method, headers });
      if (!response.ok) throw new Error(await response.text());
    };
    const list = async () =>
      [...cloud.project.servers.values()].flatMap(({ id, name, status }) => {
        const [behind, addresses] = [hosts.machine(`${id}`), hosts.addresses(`${id}`)];
        if (!behind) return [];
        return {
          ...machineOf(behind),
          name: name.replace(/-[^-]+$/, ""),
          isOn: status === "running",
          address: addresses.publicAddress,
          addresses: [addresses.publicAddress],
          kill: () => call("POST", `${id}/actions/poweroff`),
          start: () => call("POST", `${id}/actions/poweron`),
          destroy: () => call("DELETE", id),
        };
      });
    const file = {
      provider: "hetzner",
      hetzner: { image: "docker-ce", ipRange: hosts.rangeOf(0) },
      firewall: { operators: ["203.0.113.7/32"], publish: [{ ports: [80, 81, 5432], from: "any" }] },
    };
    return { env: variables, file, list };
  },
};

async function machinesIn({ path, provider }: LocalRoot) {
  const ids = existsSync(`${path}/clusters`) ? globSync("*", { cwd: `${path}/clusters` }) : [];
  const listed = await Promise.all(ids.map((id) => provider.list(id, signal)));
  return listed.flat().map((machine) => ({
    ...machineOf(machine),
    start: () => provider.power.start(machine, signal),
    destroy: () => provider.remove([machine], signal),
  }));
}

function machineOf({ id, name, state, privateAddress: address }) {
  const isOn = state.kind === "running";
  return { ...outside({ id, name }), id, name, isOn, address, addresses: [address], user: "root", port: 22 };
}
