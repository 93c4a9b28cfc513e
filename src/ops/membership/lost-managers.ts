import { emit, type LiveCluster } from "../../core/context.ts";
import type { Machine } from "../../providers/provider.ts";
import { sawMade } from "../../state/attach-machine.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";

/** Machines that one command created are no further apart than this, in milliseconds. */
const sameRunMs = 10 * 60_000;

/** Warns if a machine that is switched on may lead the swarm from before a restore. `all` are the machines before the start. */
export function warnOfLostManagers(context: LiveCluster, starting: readonly Machine[], all: readonly Machine[]): void {
  const { journal, spec } = context;
  const { rebuilt } = journal.state;
  const names = new Set(starting.map(({ name }) => name));
  for (const name of rebuilt?.restored ? rebuilt.outdated.intersection(names) : []) {
    const message = `${name} was declared lost in a restore, and may now run the old swarm beside the restored one: see belt status`;
    emit(context, { event: "note", message });
  }
  // Only the restored swarm can tell of a restore from another folder, and its managers may be off.
  const mayManage = ({ group }: Machine): boolean =>
    spec.machines.every((one) => one.group !== group || one.role === "manager");
  const old = starting.filter((one) => one.state.kind === "stopped" && mayManage(one));
  const managers = all.filter(mayManage);
  if (old.length === 0 || managers.some(({ state }) => state.kind === "running")) return;
  const isNewer = ({ name, createdAt }: Machine): boolean =>
    !sawMade(journal.state, name) || old.some((one) => Date.parse(createdAt) > Date.parse(one.createdAt) + sameRunMs);
  const off = managers.filter((one) => one.state.kind === "stopped" && !names.has(one.name) && isNewer(one));
  if (off.length === 0) return;
  const others = compressNames(off.map(({ name }) => name));
  const message = `if a colleague has restored the swarm on ${others}, ${compressNames(old.map(({ name }) => name))} would run the old swarm; to find out: ${quoteCommand(["belt", "start", others])}, then belt status`;
  emit(context, { event: "note", message });
}
