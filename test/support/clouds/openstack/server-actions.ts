import { z } from "zod";
import type { Call, Reply } from "../call.ts";
import { fault, parsed } from "./refusals.ts";
import { begin, deleteServer, type Task } from "./server-life.ts";
import { checkServerQuota, mustFindFlavor } from "./server-orders.ts";
import { mustFindServer, refuseUnless } from "./servers.ts";
import type { Project, Server } from "./state.ts";

/** Answers with 202 unless it returns a reply. */
type Action = (project: Project, server: Server, argument: unknown) => Reply | undefined;

const actions: Readonly<Record<string, Action>> = {
  "os-start": change("start", ["stopped"], "powering-on", "active"),
  "os-stop": change("stop", ["active", "error"], "powering-off", "stopped"),
  pause: change("pause", ["active"], "pausing", "paused"),
  unpause: change("unpause", ["paused"], "unpausing", "active"),
  suspend: change("suspend", ["active"], "suspending", "suspended"),
  resume: change("resume", ["suspended"], "resuming", "active"),
  shelve: change("shelve", ["active", "stopped", "paused", "suspended"], "shelving", "shelved_offloaded"),
  unshelve: change("unshelve", ["shelved_offloaded"], "unshelving", "active"),
  reboot,
  resize,
  confirmResize,
  lock: (_, server) => void Object.assign(server, { isLocked: true }),
  unlock: (_, server) => void Object.assign(server, { isLocked: false }),
  forceDelete: (project, server) => void deleteServer(project, server, { isForced: true }),
  "os-getConsoleOutput": (_, server) => {
    refuseWithoutHost(server);
    return { status: 200, body: { output: server.console } };
  },
};

/** Does what the one key of the body names. @throws Refusal */
export function actOnServer(project: Project, call: Call): Reply {
  const [name = "", argument] = Object.entries(Object(call.body))[0] ?? [];
  const action = actions[name];
  if (!action) throw fault(400, `There is no such action: ${name}`);
  return action(project, mustFindServer(project, call), argument) ?? { status: 202 };
}

function change(verb: string, from: readonly Server["state"][], task: string, to: Server["state"]): Action {
  return (project, server) => {
    if (verb === "start" || verb === "stop") refuseWithoutHost(server);
    refuseUnless(server, verb, from);
    const { hosts } = project;
    const behind = () => (to === "active" ? hosts?.restart(server.id) : hosts?.stop(server.id, "orderly"));
    return leadTo(project, server, to, { name: task, behind });
  };
}

function reboot(project: Project, server: Server, argument: unknown): undefined {
  const { type } = parsed(z.strictObject({ type: z.string().regex(/^(soft|hard)$/i) }), argument);
  const isHard = type.toUpperCase() === "HARD";
  refuseWithoutHost(server);
  if (isHard)
    refuseUnless(
      server,
      "reboot",
      ["active", "stopped", "paused", "suspended", "error"],
      ["rebooting", "rebooting_hard"],
    );
  else refuseUnless(server, "reboot", ["active"]);
  const behind = () => powerCycle(project, server, isHard ? "plug" : "orderly");
  return leadTo(project, server, "active", { name: isHard ? "rebooting_hard" : "rebooting", behind });
}

function resize(project: Project, server: Server, argument: unknown): undefined {
  const { flavorRef } = parsed(z.object({ flavorRef: z.string() }), argument);
  refuseUnless(server, "resize", ["active", "stopped"]);
  const [flavor, old] = [mustFindFlavor(project, flavorRef), server.flavor];
  if (flavor.id === old.id) throw fault(400, "When resizing, instances must change flavor!");
  if (flavor.disk === 0 && !server.bootVolume) throw fault(400, "Resize to zero disk flavor is not allowed.");
  checkServerQuota(project, { instances: 0, cores: flavor.vcpus - old.vcpus, ram: flavor.ram - old.ram });
  const before = server.state === "active" ? "active" : "stopped";
  // Without a host, or with a disk that would shrink, the server is as it was, and nothing says why.
  const works = project.hasRoom(flavor.name, server.zone) && (server.bootVolume || flavor.disk >= old.disk);
  begin(project, server, {
    name: "resize_prep",
    ms: project.timings.actionMs,
    behind: works && before === "active" ? () => powerCycle(project, server, "orderly") : undefined,
    done: () => {
      if (works) Object.assign(server, { flavor, state: "resized", resize: { before, isConfirmed: false } });
    },
  });
  return undefined;
}

/** Nothing shows that a confirmation is under way, but a second one is refused. */
function confirmResize(project: Project, server: Server): Reply {
  refuseUnless(server, "confirmResize", ["resized"]);
  const { resize } = server;
  if (!resize || resize.isConfirmed) throw fault(400, "Instance has not been resized.");
  resize.isConfirmed = true;
  project.agenda.after(project.timings.actionMs, () => {
    if (server.state === "resized") Object.assign(server, { state: resize.before, resize: undefined });
  });
  return { status: 204 };
}

function leadTo(
  project: Project,
  server: Server,
  state: Server["state"],
  task: Pick<Task, "name" | "behind">,
): undefined {
  const done = (): void => {
    server.state = state;
  };
  begin(project, server, { ...task, ms: project.timings.actionMs, done });
  return undefined;
}

async function powerCycle({ hosts }: Project, { id }: Server, how: "orderly" | "plug"): Promise<void> {
  await hosts?.stop(id, how);
  await hosts?.restart(id);
}

function refuseWithoutHost({ id, host }: Server): void {
  if (host === undefined) throw fault(409, `Instance ${id} is not ready`);
}
