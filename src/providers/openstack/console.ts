import { z } from "zod";
import { answerOf, unless } from "../cloud/api/fault.ts";
import type { ConsoleLog } from "../provider.ts";
import { isConflict } from "./api/errors.ts";
import { type Cloud, mustFind } from "./cloud.ts";
import { serverPath } from "./servers.ts";

const mostLines = 2000;

/** The serial console's last lines. Nova cannot stream them, so they are read again and again. */
export function openConsole(cloud: Cloud): ConsoleLog {
  const read: ConsoleLog["read"] = async ({ id, name }, signal) => {
    const body = { "os-getConsoleOutput": { length: mostLines } };
    const call = { path: `${serverPath(id)}/action`, body, doing: `read the console of ${name}` };
    const schema = z.object({ output: z.string().nullish() });
    // A server that has no host yet, or is off, has no console.
    const reply = await cloud.client
      .send({ service: "compute", method: "POST", ...call, isRepeatable: true }, schema, signal)
      .catch(unless((error) => isConflict(error) || answerOf(error)?.status === 404));
    return reply?.output ?? "";
  };
  return {
    read: async (machine, signal) => {
      await mustFind(cloud, machine, signal);
      return await read(machine, signal);
    },
    follow: async function* (machine, signal) {
      for (let shown = ""; !signal.aborted; await cloud.clock.sleep(2000, signal).catch(() => {})) {
        const now = await read(machine, signal);
        if (now === "") await mustFind(cloud, machine, signal);
        const text = addedTo(shown, now);
        if (text !== "") yield text;
        shown = now || shown;
      }
    },
  };
}

/** What a later reading has after the end of an earlier one, whose first lines may have scrolled away. */
export function addedTo(earlier: string, later: string): string {
  for (let from = 0; from < earlier.length; from = earlier.indexOf("\n", from) + 1 || earlier.length)
    if (later.startsWith(earlier.slice(from))) return later.slice(earlier.length - from);
  return later;
}
