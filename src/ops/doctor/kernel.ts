import { type Finding, passed, unknown, warning } from "../../util/finding.ts";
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
  provider: "local",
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
  return passed("cgroups", isVersion2 ? "version 2" : "version 1");
}

function aboutModule(module: string, state: ModuleState, canLoad: boolean): Finding {
  const name = `module ${module}`;
  const consequence = consequences[module];
  switch (state) {
    case "ready":
      return passed(name, "loaded");
    case "loadable": {
      const how = onDemand.has(module) ? "the kernel loads it at its first use" : "belt loads it before machines start";
      return passed(name, `not loaded; ${how}`);
    }
    case "absent":
      return warning("local.kernel-module", name, `missing: ${consequence}`, "Use a kernel with this module");
    case "unknown": {
      const message = `not loaded, and this kernel has no module list to check; without the module, ${consequence}`;
      const fix = `${canLoad ? "" : "apt-get install kmod && "}modprobe ${module}`;
      return unknown("local.unknown", name, message, fix);
    }
  }
}

/** Each systemd uses some: machines need more than the kernel's default. */
async function checkInotify(host: HostView): Promise<Finding> {
  const limit = Number((await host.readText("/proc/sys/fs/inotify/max_user_instances")) ?? Number.NaN);
  const name = "inotify";
  if (!Number.isInteger(limit)) return unknown("local.unknown", name, "the limit cannot be read");
  const note = limit >= 512 ? "" : "; belt raises it while there are local machines";
  return passed(name, `${limit} instances per user${note}`);
}

async function checkSecurity(host: HostView): Promise<readonly Finding[]> {
  const apparmor = (await host.readText("/sys/module/apparmor/parameters/enabled"))?.trim();
  return apparmor === "Y" ? [passed("AppArmor", "on")] : [];
}
