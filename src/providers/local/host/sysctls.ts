import { z } from "zod";
import { BeltError } from "../../../util/errors.ts";
import { readTextIfThere, removePath, writeFileAtomic } from "../../../util/fs/files.ts";
import { writeValue } from "../../../util/fs/host-files.ts";
import { bootId } from "../../../util/process/liveness.ts";
import { hostStateFile } from "../layout.ts";

/** A kernel setting of the host, and the minimum that machines need. */
interface Sysctl {
  readonly file: string;
  readonly least: number;
  /** Whether a small cluster does without it, on a host that hides or protects it, as a container does. */
  readonly isOptional?: true;
}

const sysctls: readonly Sysctl[] = [
  { file: "/proc/sys/net/ipv4/ip_forward", least: 1 },
  // Each systemd and each dockerd uses some: the kernel's default of 128 is used up by about ten machines.
  { file: "/proc/sys/fs/inotify/max_user_instances", least: 8192 },
  // All machines share the host's neighbor table, and each has an entry for every other: the default of 1,024 is full at 33.
  { file: "/proc/sys/net/ipv4/neigh/default/gc_thresh2", least: 32_768, isOptional: true },
  { file: "/proc/sys/net/ipv4/neigh/default/gc_thresh3", least: 65_536, isOptional: true },
];

const hostSchema = z.object({
  boot: z.string(),
  /** The clusters that need the settings. */
  clusters: z.array(z.string()),
  /** What was changed: the old value, and the new one. */
  changed: z.record(z.string(), z.object({ was: z.string(), set: z.string() })),
});
type HostState = z.infer<typeof hostSchema>;

/** Raises the host's settings for a cluster, and remembers the old values. Call with the host locked. */
export async function raiseSysctls(
  clusterId: string,
  file = hostStateFile,
  all: readonly Sysctl[] = sysctls,
): Promise<void> {
  const before = await readState(file);
  const changed = { ...before.changed };
  const pending: Sysctl[] = [];
  for (const sysctl of all) {
    const now = ((await readTextIfThere(sysctl.file)) ?? "").trim();
    if (Number(now) >= sysctl.least || (now === "" && sysctl.isOptional)) continue;
    changed[sysctl.file] = { was: now, set: String(sysctl.least) };
    pending.push(sysctl);
  }
  if (pending.length === 0 && before.clusters.includes(clusterId)) return;
  const clusters = [...new Set([...before.clusters, clusterId])];
  await writeFileAtomic(file, JSON.stringify({ ...before, clusters, changed }), 0o600);
  for (const one of pending)
    await writeValue(one.file, String(one.least)).catch((error: unknown) => {
      if (!one.isOptional) throw error;
    });
}

/**
 * Records that a cluster no longer needs the settings. After the last cluster they are restored, except those that someone else
 * has changed since. Call with the host locked.
 *
 * @returns whether it was the last one.
 */
export async function releaseSysctls(clusterId: string, file = hostStateFile): Promise<boolean> {
  const state = await readState(file);
  const clusters = state.clusters.filter((one) => one !== clusterId);
  if (clusters.length > 0) {
    await writeFileAtomic(file, JSON.stringify({ ...state, clusters }), 0o600);
    return false;
  }
  for (const [sysctl, { was, set }] of Object.entries(state.changed)) {
    if (((await readTextIfThere(sysctl)) ?? "").trim() === set) await writeValue(sysctl, was);
  }
  await removePath(file);
  return true;
}

/** Changes from before a reboot no longer apply. */
async function readState(file: string): Promise<HostState> {
  const fresh: HostState = { boot: await bootId(), clusters: [], changed: {} };
  const text = await readTextIfThere(file);
  if (text === undefined) return fresh;
  const state = parse(file, text);
  return state.boot === fresh.boot ? state : fresh;
}

function parse(file: string, text: string): HostState {
  try {
    return hostSchema.parse(JSON.parse(text));
  } catch (cause) {
    throw new BeltError("state.damaged", `${file} cannot be read`, {
      hint: "Remove the file. It only stores the previous values of a few kernel settings of this host.",
      cause,
    });
  }
}
