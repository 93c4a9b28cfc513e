import { judgeDisks } from "../../../core/hosts/disks.ts";
import { restartContainerd, resumeContainerd } from "../../../core/hosts/engine/containerd.ts";
import { explainLoss } from "../../../core/hosts/lost-disks.ts";
import { onMachines } from "../../../core/hosts/on-machines.ts";
import { daemonJsonFile } from "../../../core/hosts/steps/paths.ts";
import type { JournalState } from "../../../state/journal/state.ts";
import { settingAside } from "../../../swarm/join/trouble.ts";
import { waitLonger } from "../../../util/async/patience.ts";
import { belt, type Finding } from "../../../util/finding.ts";
import type { MachineReading } from "../read-machine.ts";
import { damagedFile } from "./damaged-files.ts";
import { byHand, byUp, doubt, type Explanation, engineLog, fault, type Remedy } from "./fault.ts";
import { restartFailed } from "./symptoms.ts";

/** What decides the fix, beside the machine's own state. */
export interface Standing {
  readonly isManager: boolean;
  /** The safe way to restart its engine. */
  readonly restart: Remedy;
}

type History = Pick<JournalState, "failures" | "rollouts">;

/** The fault of an engine that does not run or does not answer. Pure. */
export function engineFault(reading: MachineReading, standing: Standing, history: History): Finding | undefined {
  const { name, engine, unit, engineSeconds } = reading;
  const found = (state: "hung" | "stopped" | "damaged" | "no-containerd", measured: string, why: Explanation) =>
    fault(`engine.${state}`, [name], `the engine on ${name} ${measured}`, why);
  const late = `does not answer within ${engineSeconds} s ${waitLonger}`;
  if (engine === "late") return doubt("engine", [name], `${name} is slow, and its engine ${late}`);
  // Starting the engine also starts a containerd that was merely stopped.
  if (unit.containerd === "off" && (unit.containerdLog || !["stopped", "starting"].includes(engine)))
    return found("no-containerd", "cannot start containers", whyNoContainerd(reading));
  if (unit.containerd === "paused" || unit.containerd === "silent") {
    const isPaused = unit.containerd === "paused";
    const fix = onMachines([name], isPaused ? resumeContainerd : restartContainerd);
    return found("hung", "cannot start or stop containers", {
      cause: isPaused ? "containerd was paused by a signal" : "containerd does not answer",
      fix: engine === "stopped" ? fix.and(belt("up")) : fix,
    });
  }
  if (engine === "silent") {
    const resume = onMachines([name], "systemctl", "kill", "--kill-who=main", "-s", "CONT", "docker");
    return found(
      "hung",
      late,
      unit.isPaused ? { cause: "its process was paused by a signal", fix: resume } : standing.restart,
    );
  }
  if (engine === "starting") return doubt("engine", [name], `the engine on ${name} is still starting`);
  if (engine !== "stopped") return undefined;
  const words = unit.lastLog && !unit.lastLog.isOfUnit ? `, and last logged "${unit.lastLog.text}"` : "";
  const obstacle = obstacleOf(reading);
  const damage = !obstacle && damagedFile(reading, standing.isManager);
  if (damage) return found("damaged", `does not run${words}`, damage);
  return found("stopped", `does not run${words}`, obstacle ?? whyStopped(reading, standing, history));
}

function whyNoContainerd(reading: MachineReading): Explanation {
  const { name, unit } = reading;
  const cause = "containerd does not run";
  const start = onMachines([name], "systemctl", "restart", "containerd");
  // A masked unit loses its KillMode, so stopping it may have ended containers that the engine still lists.
  if (unit.masked.includes("containerd.service"))
    return {
      cause: "containerd.service is masked",
      fix: onMachines([name], "systemctl", "unmask", "containerd").and(start).and(belt("restart --engine", name)),
    };
  const { text } = unit.containerdLog ?? {};
  if (!text || killedFromOutside.test(text)) return { cause, fix: start, byUp: true };
  return (
    fullDisk(reading) ?? { cause: `${cause} (${text})`, ...byHand(`fix that error, then run ${start.and(belt("up"))}`) }
  );
}

/** An ending that says nothing against another start. */
const killedFromOutside = /killed( by SIG(KILL|TERM))?$|^no output$/;

/** What keeps an engine from starting, whatever it has logged. */
function obstacleOf(reading: MachineReading): Explanation | undefined {
  const { name, unit } = reading;
  const { masked, isInstalled, refusal } = unit;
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
  return lostDisk(reading) ?? fullDisk(reading);
}

/** The engine requires its data disks. The fix of a stale mount also brings the other disks back. */
function lostDisk({ name, disks }: MachineReading): Explanation | undefined {
  const lost = disks.find(({ loss }) => loss === "stale") ?? disks.find(({ loss }) => loss);
  return lost?.loss && explainLoss(name, lost.mount, lost.loss);
}

function whyStopped({ name, unit }: MachineReading, { isManager }: Standing, history: History): Explanation {
  const { lastLog, isEnabled } = unit;
  if (!lastLog)
    return { ...byUp, cause: isEnabled ? "docker.service was stopped" : "docker.service is stopped and disabled" };
  const { text, isAboutSwarm, isOfUnit } = lastLog;
  if (isAboutSwarm && isManager) return { cause: "it cannot use its swarm state", fix: belt("recover") };
  const cause = isOfUnit && text;
  const { series } = history.rollouts;
  if (series?.changed.includes(name) && series.unfinished.some(({ machine }) => machine === name))
    return { cause, fix: belt("rollout undo") };
  if (isAboutSwarm) return byHand(`on ${name}, ${settingAside}; then run belt up`);
  const advise = (step: string): Explanation => ({
    cause,
    ...byHand(`${step}, then run belt up. Engine log: ${engineLog([name])}`),
  });
  if (/SIG(SEGV|ILL|BUS)|code 203/.test(text))
    return advise(`reinstall the engine's package on ${name}, or install another version`);
  if (!isOfUnit) return advise("fix the error that the engine reports");
  if (!restartFailed(history, name) && history.failures.get(name)?.phase !== "power") return { ...byUp, cause };
  if (text.startsWith("docker.socket")) return advise("stop the program that holds the engine's port");
  return advise(
    `starting it again has failed, so ${/memory/.test(text) ? "free some memory" : "reinstall the engine's package"} on ${name}`,
  );
}

/** A full disk as the cause of whatever fails on a machine. */
export function fullDisk({ name, disks }: Pick<MachineReading, "disks" | "name">): Explanation | undefined {
  const full = disks.find((disk) => !disk.isData && judgeDisks(name, [disk]).some(({ code }) => code === "disks.full"));
  const [{ fix: largest = "" } = {}] = full ? judgeDisks(name, [full]) : [];
  return full && { cause: `${full.mount} is full`, ...byHand(`free some space. The largest folders: ${largest}`) };
}
