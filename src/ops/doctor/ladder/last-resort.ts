import type { Observed } from "../../../core/observe/observed.ts";
import { belt, type Finding } from "../../../util/finding.ts";
import { compressNames, subject } from "../../../util/ranges/ranges.ts";
import { judgeClocks } from "../machine-findings.ts";
import type { Path } from "../ports.ts";
import type { MachineReading } from "../read-machine.ts";
import { fullDisk, type Standing } from "./engine.ts";
import { doubt, type Explanation, fault } from "./fault.ts";

/** A machine that fails, although every rung up to its paths holds. */
interface Unexplained {
  readonly node: MachineReading & Standing;
  readonly symptom: string;
}

interface Surroundings {
  readonly nodes: readonly (MachineReading & Standing)[];
  readonly paths: readonly Path[];
  /** The machines whose large packets are lost, by name. */
  readonly narrow: ReadonlyMap<string, Explanation | undefined>;
  readonly observed: Observed;
}

/** What can be said of failures that the ladder does not explain: a cause beside it, or else all that was measured. Pure. */
export function lastResort(
  left: readonly Unexplained[],
  { nodes, paths, narrow, observed }: Surroundings,
): readonly Finding[] {
  const clocks = judgeClocks(nodes).filter(({ severity }) => severity === "problem");
  const rung = observed.nodes ? "membership" : "quorum";
  if (observed.trouble?.kind === "slow" && left.length > 0) {
    const names = left.map(({ node }) => node.name);
    return [doubt(rung, names, `the engines on ${compressNames(names)} answer, but none listed the nodes in time`)];
  }
  const starting = observed.nodes ? [] : nodes.flatMap((one) => (one.hasJustStarted && one.isManager ? one.name : []));
  return left.map(({ node, symptom }) => {
    const { name, hasJustStarted, complaint, restart } = node;
    const lost = narrow.get(name);
    if (lost) return fault("paths.mtu", [name], symptom, lost);
    const clock = clocks.find(({ machines }) => machines?.includes(name));
    const why = clock?.fix ? { cause: clock.message, fix: clock.fix } : fullDisk(node);
    if (why) return fault(`${rung}.failed`, [name], symptom, why);
    if (hasJustStarted)
      return doubt(rung, [name], `${symptom}, but its engine has just started`, { fix: belt("status") });
    if (starting.length > 0) {
      const why = `${subject(starting, "has", "have")} just started, so the managers may still be electing a leader`;
      return doubt(rung, [name], `${symptom}, but ${why}`, { fix: belt("status") });
    }
    const reaches = paths.some(({ from, use }) => from === name && use === "management");
    const measured = [
      `${symptom}, although its engine runs${reaches ? " and reaches the managers' ports" : ""}`,
      ...(complaint ? [`the engine's last error about the swarm was "${complaint}"`] : []),
      ...(observed.swarmError ? [observed.swarmError] : []),
    ];
    return fault(`${rung}.failed`, [name], measured.join("; "), restart);
  });
}
