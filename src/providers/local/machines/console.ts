import path from "node:path";
import { readBytes } from "../../../util/fs/host-files.ts";
import type { ConsoleLog, Machine } from "../../provider.ts";
import type { Host } from "../host/host.ts";
import { machineFolder } from "../layout.ts";
import { mustRecordOf, plainLines, readConsole, tailBytes } from "./machine.ts";

const followEveryMs = 200;

/** The consoles of machines: everything each has printed since its last power-on. */
export function openConsole(host: Pick<Host, "store" | "clock">): ConsoleLog {
  return {
    read: async (machine) => {
      await mustRecordOf(host.store, machine);
      return await readConsole(machineFolder(host.store.root, machine));
    },
    follow: (machine, signal) => follow(host, machine, signal),
  };
}

async function* follow(
  host: Pick<Host, "store" | "clock">,
  machine: Machine,
  signal: AbortSignal,
): AsyncGenerator<string> {
  await mustRecordOf(host.store, machine);
  const file = path.join(machineFolder(host.store.root, machine), "console.log");
  let decoder = new TextDecoder();
  for (let offset = -tailBytes; !signal.aborted;) {
    const { bytes, end, size } = await readBytes(file, offset, tailBytes);
    const text = plainLines(decoder.decode(bytes, { stream: true }));
    if (text !== "") yield text;
    offset = end;
    if (size >= end && bytes.length > 0) continue;
    if (size < end) {
      // The machine was powered on again, with a new log.
      offset = 0;
      decoder = new TextDecoder();
    }
    await host.clock.sleep(followEveryMs, signal).catch(() => {}); // the loop's condition handles it
  }
}
