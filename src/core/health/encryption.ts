import type { Machine } from "../../providers/provider.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { type Finding, warning } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { answerDeadlineMs, type EngineContext } from "../context.ts";
import { modulesScript } from "../hosts/inspect/host-script.ts";
import { mustRunScript } from "../hosts/steps/script.ts";

const maxAtOnce = 48;
const script = { title: "look at the kernel's modules", text: `PEEK=-n\n${modulesScript}`, readOnly: true };

/** Finds the machines whose kernel certainly cannot carry these encrypted networks. Their tasks run, and lose every packet. */
export async function unencryptable(
  { sessions }: EngineContext,
  { networks, machines }: { readonly networks: readonly string[]; readonly machines: readonly Machine[] },
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  if (networks.length === 0 || machines.length < 2) return [];
  const asked = await mapBounded(machines, maxAtOnce, async (machine) => {
    const fields = await mustRunScript(await sessions.connect(machine, answerDeadlineMs, signal), script, signal);
    return fields.get("missing")?.includes("esp4") && !fields.get("unloaded")?.includes("esp4") ? machine.name : [];
  });
  signal.throwIfAborted();
  const names = asked.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
  if (names.length === 0) return [];
  const what = `the kernel of ${compressNames(names)} has no esp4, so no traffic to or from other nodes passes in these encrypted networks: ${networks.join(", ")}`;
  const fix = "Boot a kernel with esp4, or use a network with another name and without the option encrypted.";
  return [warning("host.no-esp", names, what, fix)];
}
