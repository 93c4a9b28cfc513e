import { judgeDisks } from "../../../core/hosts/disks.ts";
import { onMachines } from "../../../core/hosts/on-machines.ts";
import { daemonJsonFile } from "../../../core/hosts/steps/paths.ts";
import { waitLonger } from "../../../util/async/patience.ts";
import { belt, type Finding } from "../../../util/finding.ts";
import type { MachineReading } from "../read-machine.ts";
import { byHand, byUp, doubt, type Explanation, engineLog, fault, type Remedy } from "./fault.ts";

/** What decides the fix, beside the machine's own state. */
export interface Standing {
  readonly isManager: boolean;
  /** The safe way to restart its engine. */
  readonly restart: Remedy;
}

/** The fault of an engine that does not run or does not answer. Pure. */
export function engineFault(reading: MachineReading, standing: Standing): Finding | undefined {
  const { name, engine, unit, engineSeconds } = reading;
  const found = (state: "hung" | "stopped" | "no-containerd", measured: string, why: Explanation) =>
    fault(`engine.${state}`, [name], `the engine on ${name} ${measured}`, why);
  const late = `does not answer within ${engineSeconds} s ${waitLonger}`;
  if (engine === "late") return doubt("engine", [name], `${name} is slow, and its engine ${late}`);
  if (engine === "silent") {
    const resume = onMachines([name], "systemctl", "kill", "--kill-whom=main", "-s", "CONT", "docker");
    return found(
      "hung",
      late,
      unit.isPaused ? { cause: "its process was paused by a signal", fix: resume } : standing.restart,
    );
  }
  if (engine === "starting") return doubt("engine", [name], `the engine on ${name} is still starting`);
  if (engine === "stopped") {
    const words = unit.lastLog && `, and last logged "${unit.lastLog.text}"`;
    return found("stopped", `does not run${words ?? ""}`, whyStopped(reading, standing));
  }
  if (unit.lacksContainerd)
    return found("no-containerd", "cannot start containers", { ...byUp, cause: "containerd does not run" });
  return undefined;
}

function whyStopped(reading: MachineReading, { isManager }: Standing): Explanation {
  const { name, unit } = reading;
  const { masked, isInstalled, lastLog, refusal, result, isEnabled } = unit;
  if (masked.length > 0)
    return {
      cause: `${masked.join(" and ")} ${masked.length === 1 ? "is" : "are"} masked`,
      fix: onMachines([name], "systemctl", "unmask", ...masked).and(belt("up")),
    };
  if (!isInstalled) return { ...byUp, cause: "Docker Engine is not installed" };
  if (refusal)
    return {
      cause: `dockerd rejects its configuration (${refusal})`,
      ...byHand(`correct ${daemonJsonFile} on ${name}, then run belt up`),
    };
  const full = fullDisk(reading);
  if (full) return full;
  if (lastLog?.isAboutSwarm && isManager) return { cause: "it cannot use its swarm state", fix: belt("recover") };
  if (lastLog)
    return byHand(`fix the error that the engine reports, then run belt up. Engine log: ${engineLog([name])}`);
  if (result === "oom-kill") return { ...byUp, cause: "it ran out of memory and was killed" };
  if (result !== "success") return { ...byUp, cause: `docker.service has failed (systemd result: ${result})` };
  return { ...byUp, cause: isEnabled ? "docker.service was stopped" : "docker.service is stopped and disabled" };
}

/** A full disk as the cause of whatever fails on a machine. */
export function fullDisk({ name, disks }: Pick<MachineReading, "disks" | "name">): Explanation | undefined {
  const full = disks.find((disk) => !disk.isData && judgeDisks(name, [disk]).some(({ code }) => code === "disks.full"));
  const [{ fix: largest = "" } = {}] = full ? judgeDisks(name, [full]) : [];
  return full && { cause: `${full.mount} is full`, ...byHand(`free some space. The largest folders: ${largest}`) };
}
