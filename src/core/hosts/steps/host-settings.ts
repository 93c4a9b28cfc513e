import { type HostFile, type HostSpec, isOfLargeSwarm } from "../../../config/schema/host-settings.ts";
import type { Connection } from "../../../ssh/connection.ts";
import { BeltError } from "../../../util/errors.ts";
import { type AptHost, aptFunctions, installFailed, runApt } from "../packages/apt.ts";
import { sha256, stageFunctions, writeLines } from "./file-scripts.ts";
import { mustRunScript, runScript } from "./script.ts";
import { inspectingFirst, type Step, type StepContext, type StepResult } from "./step.ts";
import { sysctlScript, undoSysctlScript } from "./sysctl.ts";
import { waitReady } from "./wait-ready.ts";

/**
 * Applies `host` of the cluster file: settings of the kernel, packages, and files. The host has the digest of what was applied last.
 *
 * @throws BeltError `engine.install` if apt fails, `host.unfit` if the kernel refuses a setting.
 */
export const hostSettings: Step = {
  ...inspectingFirst({
    phase: "host",
    title: "Host settings",
    look: async ({ connection, hostSpec, facts }, signal) => {
      const files = await differingFiles(connection, hostSpec?.files ?? [], signal);
      const digest = digestOf(hostSpec);
      const isTuned = digest === facts.hostSettings;
      const detail =
        digest === "" && !hostSpec?.files.length ? "no settings of the cluster file" : "as in the cluster file";
      if (isTuned && files.length === 0) return { detail, changes: [] };
      const changes = [...(isTuned ? [] : changesFor(hostSpec)), ...files.map(({ path }) => `write ${path}`)];
      return { detail, changes, act: (context, inner) => apply(context, { digest, isTuned, files }, inner) };
    },
  }),
  isDue: ({ hostSpec, facts }) => digestOf(hostSpec) !== "" || facts.hostSettings !== "" || !!hostSpec?.files.length,
};

/** A digest of the settings without the files, which are compared themselves; empty if there are none. */
function digestOf({ sysctl, packages }: Tuning = untuned): string {
  if (packages.length === 0 && Object.keys(sysctl).length === 0) return "";
  return sha256(JSON.stringify({ sysctl, packages })).slice(0, 16);
}

type Tuning = Pick<HostSpec, "sysctl" | "packages">;

const untuned: Tuning = { sysctl: {}, packages: [] };

function changesFor({ sysctl, packages }: Tuning = untuned): readonly string[] {
  const keys = Object.keys(sysctl);
  return [
    ...(packages.length > 0 ? [`install ${packages.join(", ")}`] : []),
    keys.length > 0 ? `set ${keys.join(", ")}` : "restore the kernel's previous sysctl values",
  ];
}

interface Shortfall {
  readonly digest: string;
  /** Whether it has all but the files. */
  readonly isTuned: boolean;
  readonly files: readonly HostFile[];
}

async function apply(
  context: StepContext,
  { digest, isTuned, files }: Shortfall,
  signal: AbortSignal,
): Promise<StepResult> {
  const work = async (): Promise<void> => {
    const { packages } = isTuned ? untuned : (context.hostSpec ?? untuned);
    if (packages.length > 0) await waitReady(context, signal);
    await context.beforeChange();
    if (packages.length > 0) await install(context, packages, signal);
    await writeHostFiles(context.connection, files, signal); // after the packages, which may bring them too
    if (!isTuned) await setKernel(context, digest, signal);
    context.facts = { ...context.facts, hostSettings: digest };
  };
  if (context.facts.swarmState && context.inPlace) await context.inPlace(work, signal);
  else await work();
  return { effect: "changed", detail: "as in the cluster file" };
}

async function install(host: AptHost, packages: readonly string[], signal: AbortSignal): Promise<void> {
  const result = await runApt(host, { title: "install packages", text: installScript, args: packages }, signal);
  if (result.code !== 0) {
    const hint =
      "correct host.packages in the cluster file, or what apt reports on the host, then run the same command again";
    throw installFailed(host.connection.name, `cannot install ${packages.join(" ")}`, result, hint);
  }
}

const installScript = `${aptFunctions}
repair
install_packages "$@" || { refresh; install_packages "$@"; } || fail 1
rm -f "$log"`;

async function setKernel(context: StepContext, digest: string, signal: AbortSignal): Promise<void> {
  const { connection, hostSpec } = context;
  const text = digest === "" || !hostSpec ? undoSysctlScript : sysctlScript(hostSpec, digest);
  const { code, fields, output } = await runScript(connection, { title: "set the kernel's settings", text }, signal);
  if (code !== 0)
    throw new BeltError("host.unfit", `${connection.name}: ${output.split("\n").at(-1)}`, {
      hint: "Correct host.sysctl in the cluster file. No setting of the kernel was changed.",
    });
  const missing = fields.get("unknown") ?? [];
  const unknown = missing.filter((key) => !isOfLargeSwarm(key));
  const skipped = [...(fields.get("skipped") ?? []), ...missing.filter(isOfLargeSwarm)];
  if (skipped.length > 0)
    context.note(
      `is a container and cannot set ${skipped.join(", ")}: the values of the container's host apply`,
      "host",
    );
  // Some settings exist only outside of containers, so this is no error.
  if (unknown.length > 0)
    context.note(
      `has no kernel setting ${unknown.join(", ")}: check the name in host.sysctl of the cluster file`,
      "host",
    );
}

/** The files of the cluster file that a host lacks, or that differ there in their content, mode or owner. */
export async function differingFiles(
  connection: Connection,
  files: readonly HostFile[],
  signal: AbortSignal,
): Promise<readonly HostFile[]> {
  if (files.length === 0) return [];
  const script = {
    title: "check the files listed in host.files",
    text: inspectScript,
    args: files.map(({ path }) => path),
  };
  const found = new Set((await mustRunScript(connection, script, signal)).get("file"));

  return files.filter(({ path, content, mode }) => !found.has(`${sha256(content.reveal())} ${mode} ${path}`));
}

const inspectScript = `
for file in "$@"; do
  [ ! -f "$file" ] || [ ! -O "$file" ] || say file "$(sha256sum <"$file" | cut -d ' ' -f 1) $(stat -Lc %a "$file") $file"
done`;

/** Writes files on a host, each at once. Their content is sent over stdin. */
export async function writeHostFiles(
  connection: Connection,
  files: readonly HostFile[],
  signal: AbortSignal,
): Promise<void> {
  if (files.length === 0) return;
  const lines = files.flatMap(({ path, content, mode }) => writeLines(path, content.reveal(), mode));
  const text = [stageFunctions, ...lines].join("\n");
  await mustRunScript(connection, { title: "write the files listed in host.files", text }, signal);
}
