import type { Problem } from "../../providers/provider.ts";
import { refusal } from "../../util/finding.ts";
import { type ClusterContext, machinesByName, type ProviderScope } from "../context.ts";
import { type DesiredMachine, optionsOf, providerSpec } from "../desired.ts";
import { dockerRepositoryOf } from "../hosts/packages/systems.ts";
import { lacksDefaults } from "../kept-defaults.ts";
import type { Requirement } from "../observe/observed.ts";
import { pickVersion, readPool } from "../plan/engine-versions.ts";
import { keptImageAdvice } from "./kept-image.ts";

/**
 * The problems that prevent creating these machines, according to their providers; without machines, the cluster's own provider.
 */
export async function problemsOf(
  context: ProviderScope,
  desired: readonly DesiredMachine[],
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  return (await requirementsOf(context, desired, signal)).map(({ problem }) => problem);
}

/** {@link problemsOf}, each with its provider. */
export async function requirementsOf(
  context: ProviderScope,
  desired: readonly DesiredMachine[],
  signal: AbortSignal,
): Promise<readonly Requirement[]> {
  if (lacksDefaults(context)) await machinesByName(context, signal);
  const byProvider = Map.groupBy(desired, ({ provider }) => provider);
  if (byProvider.size === 0) byProvider.set(context.spec.provider, []);
  const problems = [...byProvider].map(async ([name, machines]) => {
    const { provider } = await context.fleet.open(name);
    const found = await provider.check(providerSpec(context, name, machines), signal);
    return found.map((problem) => ({ provider: name, problem }));
  });
  const engines = (await engineProblems(context, desired, signal)).map((problem) => ({ provider: "docker", problem }));
  return [...(await Promise.all(problems)).flat(), ...engines];
}

/** What to know about machines that do not exist yet: their providers' advice, and an image that is no longer the default. */
export async function adviceOn(
  context: ProviderScope,
  desired: readonly DesiredMachine[],
  signal: AbortSignal,
): Promise<readonly Requirement[]> {
  const advice = [...Map.groupBy(desired, ({ provider }) => provider)].map(async ([name, machines]) => {
    const { provider } = await context.fleet.open(name);
    const found = (await provider.advise?.(providerSpec(context, name, machines), signal)) ?? [];
    const all = [...found, ...keptImageAdvice(context, name, machines)];
    return all.map((problem) => ({ provider: name, problem }));
  });
  return (await Promise.all(advice)).flat();
}

/**
 * Refuses machines that their provider would refuse, for example because of an unknown size, before they are added to the cluster
 * file. Problems that beltkit can fix are left to the caller, which asks the user.
 *
 * @throws BeltError `provider.requirements` with every problem.
 */
export async function refuseUnmakeable(
  context: ProviderScope,
  desired: readonly DesiredMachine[],
  signal: AbortSignal,
): Promise<void> {
  refuseProblems(await problemsOf(context, desired, signal));
}

/** {@link refuseUnmakeable} for problems that are known already. */
export function refuseProblems(all: readonly Problem[]): void {
  const unmet = all.flatMap(({ message, hint, fix }) => (fix ? [] : { message, fix: hint }));
  if (unmet.length > 0) throw refusal("provider.requirements", unmet);
}

/** The code names of releases, which Docker's repository uses. */
const codenames: Readonly<Record<string, string>> = {
  "debian 12": "bookworm",
  "debian 13": "trixie",
  "ubuntu 22.04": "jammy",
  "ubuntu 24.04": "noble",
  "ubuntu 26.04": "resolute",
};

/**
 * Reports a version of the engine that Docker's repository does not have for the release that new machines get. Only releases that
 * the name of an image tells are checked, and nothing is reported if the repository cannot be read from here.
 */
export async function engineProblems(
  context: Pick<ClusterContext, "deps" | "fleet" | "journal" | "spec">,
  desired: readonly DesiredMachine[],
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const { engine } = context.spec;
  const { readPage } = context.deps;
  const { version } = engine;
  if (!readPage || version === undefined || engine.install === "never") return [];
  const images = desired
    .filter(({ role, host }) => role !== "bare" && !host)
    .map(async (machine) => (await context.fleet.open(machine.provider)).plugin.describe(optionsOf(context, machine)));
  const releases = new Set((await Promise.all(images)).flatMap(({ image }) => releaseIn(image) ?? []));
  const problems = [...releases].map(async (release): Promise<readonly Problem[]> => {
    const [system = ""] = release.split(" ");
    const url = `${dockerRepositoryOf(system)}/dists/${codenames[release]}/pool/stable/amd64/`;
    const offered = readPool((await readPage(url, signal)) ?? "");
    if (offered.length === 0 || pickVersion(offered, version)) return [];
    const newest = pickVersion(offered, undefined)?.upstream;
    return [
      {
        message: `Docker's repository has no engine ${version} for ${release}`,
        hint: `Set engine.version to one that it has${newest === undefined ? "" : `, such as ${newest}`}, or choose another image.`,
      },
    ];
  });
  return (await Promise.all(problems)).flat();
}

/** The release in an image's name: `ubuntu 24.04` for `ubuntu-24-04-x64`, `Canonical:ubuntu-24_04-lts:server:latest`. */
function releaseIn(image: string): string | undefined {
  const [, year, month] = /ubuntu\D{0,2}(\d\d)\D?(\d\d)/i.exec(image) ?? [];
  const debian = /debian\D{0,2}(\d\d)/i.exec(image)?.[1];
  const release = year === undefined ? `debian ${debian}` : `ubuntu ${year}.${month}`;
  return codenames[release] === undefined ? undefined : release;
}
