import type { Finding } from "../../core/plan/planned.ts";
import { type ModuleState, moduleStates } from "../../util/process/kernel-modules.ts";
import type { HostView } from "../../util/process/this-host.ts";
import type { Check } from "./check.ts";

/** What does not work without each kernel module. */
const consequences: Readonly<Record<string, string>> = {
  ip_vs:
    "published ports on the routing mesh do not answer, and service VIPs do not work: use host-mode ports and endpoint mode dnsrr",
  vxlan: "overlay networks do not work between machines",
  br_netfilter: "published ports and overlay networks may not work",
  overlay: "local machines and Docker's usual storage driver do not work",
  esp4: "encrypted overlay networks do not work",
};

/** Modules that the kernel loads when something uses them, also in a machine. Source: xfrm_get_type in net/xfrm/xfrm_state.c. */
const onDemand: ReadonlySet<string> = new Set(["esp4"]);

/** What this host's kernel, which local machines share, supports for a swarm. */
export const kernelCheck: Check = {
  title: "kernel",
  isLocal: true,
  look: async ({ host }) => {
    if (host.platform !== "linux") return [];
    const modules = await moduleStates(Object.keys(consequences), host);
    const canLoad = (await host.findProgram("modprobe", { system: true })) !== undefined;
    return [
      await checkCgroups(host),
      ...modules.map(({ name, state }) => aboutModule(name, state, canLoad)),
      await checkInotify(host),
      ...(await checkSecurity(host)),
    ];
  },
};

async function checkCgroups(host: HostView): Promise<Finding> {
  const isVersion2 = await host.exists("/sys/fs/cgroup/cgroup.controllers");
  return { name: "cgroups", kind: "ok", what: isVersion2 ? "version 2" : "version 1" };
}

function aboutModule(module: string, state: ModuleState, canLoad: boolean): Finding {
  const name = `module ${module}`;
  const consequence = consequences[module];
  switch (state) {
    case "ready":
      return { name, kind: "ok", what: "loaded" };
    case "loadable": {
      const how = onDemand.has(module) ? "the kernel loads it at its first use" : "belt loads it before machines start";
      return { name, kind: "ok", what: `not loaded; ${how}` };
    }
    case "absent":
      return { name, kind: "warning", what: `missing: ${consequence}`, fix: "Use a kernel with this module" };
    case "unknown":
      return {
        name,
        kind: "unknown",
        what: `not loaded, and this kernel has no module list to check; without the module, ${consequence}`,
        fix: `${canLoad ? "" : "apt-get install kmod && "}modprobe ${module}`,
      };
  }
}

/** Each systemd uses some: machines need more than the kernel's default. */
async function checkInotify(host: HostView): Promise<Finding> {
  const limit = Number((await host.readText("/proc/sys/fs/inotify/max_user_instances")) ?? Number.NaN);
  const name = "inotify";
  if (!Number.isInteger(limit)) return { name, kind: "unknown", what: "the limit cannot be read" };
  const note = limit >= 512 ? "" : "; belt raises it while there are local machines";
  return { name, kind: "ok", what: `${limit} instances per user${note}` };
}

async function checkSecurity(host: HostView): Promise<readonly Finding[]> {
  const apparmor = (await host.readText("/sys/module/apparmor/parameters/enabled"))?.trim();
  return apparmor === "Y" ? [{ name: "AppArmor", kind: "ok", what: "on" }] : [];
}
