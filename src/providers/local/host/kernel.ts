import { BeltError } from "../../../util/errors.ts";
import { pathExists } from "../../../util/fs/host-files.ts";
import { type HostReader, type ModuleState, moduleStates } from "../../../util/process/kernel-modules.ts";
import { readTextIfReadable } from "../../../util/process/this-host.ts";
import type { Problem } from "../../provider.ts";
import type { Host } from "./host.ts";

/**
 * The kernel modules that machines and their engines use. Machines cannot load modules themselves, and an engine that starts
 * without ip_vs creates no rules for the routing mesh until it is restarted, so all modules are loaded before a machine starts.
 */
const needed = ["overlay", "vxlan", "br_netfilter", "ip_vs", "xt_ipvs", "nf_conntrack"];

type Runner = Pick<Host, "run">;

const thisHost: HostReader = { exists: pathExists, readText: readTextIfReadable };

/** The needed modules that this kernel has, but has not loaded. */
export async function unloadedModules(): Promise<readonly string[]> {
  return namesOf("loadable", await moduleStates(needed, thisHost));
}

/** What the kernel lacks for machines: modules that can be loaded if the user agrees, or overlayfs, which is indispensable. */
export async function moduleProblems(host: Runner, reader = thisHost): Promise<readonly Problem[]> {
  const states = await moduleStates(needed, reader);
  const loadable = namesOf("loadable", states);
  const hasOverlay = loadable.includes("overlay") || namesOf("ready", states).includes("overlay");
  return [...(hasOverlay ? [] : [noOverlay]), ...(loadable.length > 0 ? [notLoaded(host, loadable)] : [])];
}

/**
 * Loads the modules that are not loaded, for example after a reboot of the host. Cheap if all are loaded.
 *
 * @throws BeltError `provider.refused` with modprobe's message.
 */
export async function loadModules(host: Runner, signal: AbortSignal): Promise<void> {
  const unloaded = await unloadedModules();
  if (unloaded.length > 0) await load(host, unloaded, signal);
}

function namesOf(desired: ModuleState, states: Awaited<ReturnType<typeof moduleStates>>): readonly string[] {
  return states.filter(({ state }) => state === desired).map(({ name }) => name);
}

async function load(host: Runner, modules: readonly string[], signal: AbortSignal): Promise<void> {
  const { code, stderr } = await host.run(["modprobe", "-a", ...modules], { signal });
  if (code === 0) return;
  const said = stderr.trim().split("\n").join("; ");
  throw new BeltError("provider.refused", `modprobe could not load ${modules.join(", ")} on this host: ${said}`, {
    hint: "After a kernel upgrade, reboot into the new kernel. Blocked modules are listed in /etc/modprobe.d.",
  });
}

function notLoaded(host: Runner, modules: readonly string[]): Problem {
  const command = `modprobe -a ${modules.join(" ")}`;
  return {
    message: `this host has not loaded the kernel ${modules.length === 1 ? "module" : "modules"} ${modules.join(", ")}`,
    hint: `Load them with: ${command}`,
    fix: { title: `Load kernel modules on this host: ${command}`, apply: (signal) => load(host, modules, signal) },
  };
}

const noOverlay: Problem = {
  message: "this kernel has no overlayfs, which machines need for their file systems",
  hint: "Use a kernel with overlayfs. In a container, load it on the host: modprobe overlay",
};
