import type { EngineUpgrade } from "../../plan/engine-upgrade.ts";
import { engineVersionOf } from "../../plan/engine-versions.ts";
import { requireFit } from "../inspect/fitness.ts";
import { field } from "../steps/script.ts";
import type { StepContext } from "../steps/step.ts";
import { installFailed, installScript, runApt } from "./apt.ts";

/**
 * Installs packages of the engine, holds them, and resolves with the installed engine's version.
 *
 * @throws BeltError `engine.install`
 */
export async function installPackages(
  context: StepContext,
  { packages, mayGoBack = false }: Pick<EngineUpgrade, "packages" | "mayGoBack">,
  signal: AbortSignal,
): Promise<string> {
  const { name } = context.machine;
  const text = `${mayGoBack ? "downgrade=--allow-downgrades\n" : ""}${installScript}`;
  const script = { title: "install the engine", text, args: packages };
  const result = await runApt(context, script, signal);
  if (result.code !== 0) throw installFailed(name, `cannot install ${packages.join(" ")}`, result);
  const engineVersion = engineVersionOf(field(result.fields, "dockerd"));
  context.facts = { ...context.facts, engineVersion, engineActive: field(result.fields, "active") === "active" };
  requireFit(name, context.facts, context.engineSpec);
  return engineVersion;
}
