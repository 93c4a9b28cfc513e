import { endOf, entryOf, lineFormat } from "../../../src/cli/log/logged.ts";
import type { BeltEvent, Phase } from "../../../src/state/events.ts";
import { fakeHost } from "../fakes.ts";

/** When the sample run began. */
export const start = Date.UTC(2026, 11, 23, 3);

/** One phase of a machine, from and to these seconds after the start. */
export function phaseOf(machine: string, phase: Phase, from: number, to: number): readonly BeltEvent[] {
  return [
    { event: "phase-started", at: start + from * 1000, machine, phase },
    { event: "phase-finished", at: start + to * 1000, machine, phase, effect: "changed" },
  ];
}

/** A run of `up` in which node1 waits for mg1 to join, and node2 fails. `name` is a part of every text that others choose. */
export function sampleEvents(name = ""): readonly BeltEvent[] {
  const [mg1, node1, node2] = [`mg1${name}`, `node1${name}`, `node2${name}`];
  const source = `cluster.yml${name}`;
  const [cluster, provider] = [`shop${name}`, `local${name}`];
  const events: readonly BeltEvent[] = [
    { event: "started", at: start + 500, command: "up", cluster, provider, machines: [mg1, node1, node2], source },
    { event: "work-started", at: start + 500, work: `bake the image${name}` },
    { event: "work-finished", at: start + 1000, work: `bake the image${name}`, effect: "changed" },
    ...phaseOf(mg1, "create", 1, 9),
    ...phaseOf(mg1, "join", 9, 10),
    ...phaseOf(node1, "create", 1, 4),
    ...phaseOf(node1, "join", 10, 12),
    { event: "phase-started", at: start + 1000, machine: node2, phase: "create" },
    {
      event: "phase-failed",
      at: start + 3000,
      machine: node2,
      phase: "create",
      code: "provider.capacity",
      message: `${node2}: no room${name}`,
      hint: `Choose another region.${name}`,
    },
    { event: "note", at: start + 5000, machine: node1, message: `swap is on${name}` },
  ];
  return events.toSorted((a, b) => a.at - b.at);
}

/** The log of a run with these events, as belt writes it. */
export function logOf(events: readonly BeltEvent[], error?: unknown): string {
  const format = lineFormat({ env: {}, host: fakeHost() });
  const fields = { command: "up", version: "1.2.3" };
  const end = endOf({ name: "up", code: 3, error, time: start + 12_500, durationMs: 12_500 });
  return [{ level: "info", time: start, msg: "belt up", fields } as const, ...events.map(entryOf), end]
    .map(format)
    .join("");
}
