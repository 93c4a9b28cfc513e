import { onMachines } from "../../../core/hosts/on-machines.ts";
import { belt } from "../../../util/finding.ts";
import { quoteArgument } from "../../../util/process/shell.ts";
import type { MachineReading } from "../read-machine.ts";
import { byHand, type Explanation } from "./fault.ts";

const units = "docker.socket docker";

/** The file that an engine could not read when it started, and the command that sets it aside. Pure. */
export function damagedFile(reading: MachineReading, isManager: boolean): Explanation | undefined {
  const { name, root, cutFiles, expiries, unit } = reading;
  const setAside = (...files: readonly string[]) => {
    const moves = files.map(
      (file) => `mv -T --backup=numbered ${quoteArgument(file)} ${quoteArgument(`${file}.damaged`)}`,
    );
    const lines = [`cd ${quoteArgument(root)}`, `systemctl stop ${units}`, ...moves, `systemctl reset-failed ${units}`];
    return onMachines([name], [...lines, `systemctl start ${units}`].join(" && ")).and(belt("up"));
  };
  const cause = (file: string, cost: string): string => `${root}/${file} is damaged (${cost})`;
  const dispensable = (file: string, cost: string): Explanation => ({ cause: cause(file, cost), fix: setAside(file) });
  const cut = (folder: string) => cutFiles.find((file) => file.startsWith(folder));
  switch (unit.damaged) {
    case "tasks":
      return dispensable("swarm/worker/tasks.db", "the managers have a copy of its contents");
    case "networks":
      return dispensable("network/files/local-kv.db", "without it, the host's own networks must be created again");
    case "builds":
      return dispensable("buildkit", "it holds only the cache and history of builds");
    case "images": {
      const file = cut("image/");
      return file ? dispensable(file, "without it, images must be pulled or pushed again") : undefined;
    }
    case "membership":
      // A manager's certificates have the key to its Raft log.
      if (isManager || expiries.some(({ of }) => of === "manager")) return undefined;
      return {
        cause: cause(cut("swarm/") ?? "swarm/docker-state.json or state.json", "the worker can join again without it"),
        fix: setAside("swarm"),
      };
    case "volumes":
      return {
        cause: cause("volumes/metadata.db", "it has the volumes' labels and drivers, but none of their data"),
        ...byHand(
          `restore that file on ${name}, or rename it and create the volumes of plug-ins again; then run belt up`,
        ),
      };
    default:
      return undefined;
  }
}
