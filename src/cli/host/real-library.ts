import { type Parts, type Prompts, type Surroundings, workspaceOn } from "../../api/workspace-on.ts";
import type { Dependencies } from "../../state/dependencies.ts";
import type { Clock } from "../../util/async/clock.ts";
import { withAnswerTimeout } from "../../util/async/patience.ts";
import { fetchThroughProxy } from "../../util/net/own-proxy.ts";
import type { Library } from "../context.ts";

/** The parts of the library with outside effects, loaded at first use. */
export async function realParts({ clock, env }: Pick<Dependencies, "clock" | "env">): Promise<Parts> {
  const { runProcess } = await import("../../util/process/processes.ts");
  const { providers } = await import("../../providers/registry.ts");
  const { readPage } = await import("../../util/net/read-page.ts");
  await fetchThroughProxy(env);
  let opening: Promise<Parts["connect"]> | undefined;
  const connect: Parts["connect"] = async (...args) => {
    opening ??= import("../../ssh/connect.ts").then(({ createConnect }) => createConnect({ clock }));
    return await (await opening)(...args);
  };
  const probePort: Parts["probePort"] = async (...args) =>
    (await import("../../util/net/probe-port.ts")).probePort(...args);
  const rejectsAtOnce: Parts["rejectsAtOnce"] = async (...args) =>
    (await import("../../util/net/rejects-at-once.ts")).rejectsAtOnce(...args);
  return { run: runProcess, providers, connect, readPage, probePort, rejectsAtOnce };
}

/** The library for the commands. */
export function realLibrary(
  surroundings: Surroundings,
  parts: (clock: Clock) => Promise<Parts>,
  prompts: Prompts = {},
): Library {
  return {
    ...workspaceOn(surroundings, () => parts(surroundings.clock), prompts),
    trusting: (asking, answerTimeoutMs = 0, lockWaitMs, allowOutage) =>
      realLibrary(
        { ...surroundings, lockWaitMs, allowOutage, clock: withAnswerTimeout(surroundings.clock, answerTimeoutMs) },
        parts,
        asking,
      ),
  };
}
