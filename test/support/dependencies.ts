import { providers } from "../../src/providers/registry.ts";
import { createConnect } from "../../src/ssh/connect.ts";
import type { Dependencies } from "../../src/state/dependencies.ts";
import type { BeltEvent } from "../../src/state/events.ts";
import { folderStore } from "../../src/state/folder-store.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { runProcess } from "../../src/util/process/processes.ts";

/** The library's dependencies for a test: the real ones of this process, with its events kept. */
export function testDependencies(
  cwd: string,
  change: Partial<Dependencies> = {},
): Dependencies & { readonly events: BeltEvent[] } {
  const events: BeltEvent[] = [];
  return {
    clock: systemClock,
    random: Math.random,
    env: process.env,
    run: runProcess,
    uid: process.getuid?.() ?? -1,
    platform: process.platform,
    pid: process.pid,
    hostname: "operator",
    username: "tester",
    homeFolder: cwd,
    cwd,
    providers,
    connect: createConnect({ clock: systemClock }),
    store: folderStore,
    emit: (event) => events.push(event),
    events,
    ...change,
  };
}
