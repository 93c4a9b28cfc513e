import type { EngineSpec } from "../../../config/types.ts";
import { BeltError } from "../../../util/errors.ts";
import { isAtLeast, oldestEngine } from "../../plan/engine-versions.ts";
import { systemOf } from "../packages/systems.ts";
import { flagConflicts } from "./engine-flags.ts";
import type { HostFacts } from "./facts.ts";

/** The disk space for the engine and its first images, in MiB. */
const leastDiskMiB = 2048;

/** Certificates are backdated by five minutes, so that a clock that is slower by less still accepts them. */
const largestSkewSeconds = 240;

/**
 * Refuses a host on which the later steps cannot succeed, before anything on it is changed.
 *
 * @throws BeltError `host.unsupported`, `host.unfit` or `engine.unfit`, naming the machine and the problem.
 */
export function requireFit(name: string, facts: HostFacts, spec: EngineSpec): void {
  requireClock(name, facts);
  requireUnmasked(name, facts);
  if (facts.engineVersion === undefined) requireInstallable(name, facts, spec);
  else requireEngine(name, facts.engineVersion);
  requireFlags(name, facts, spec);
}

/** Limitations of a host to report, each in a few words. */
export function remarks(facts: HostFacts): readonly string[] {
  return [
    ...facts.missingModules.map((module) => consequences[module] ?? `the kernel has no ${module}`),
    ...facts.engineFlags.flatMap(({ name, value, place }) =>
      name === "host" && value.startsWith("tcp:") ? [openEndpoint(value, place)] : [],
    ),
    ...(facts.cloudInit === "error" ? ["cloud-init ended with errors: see /var/log/cloud-init.log there"] : []),
  ];
}

const consequences: Readonly<Record<string, string>> = {
  ip_vs:
    "the kernel has no ip_vs: on this machine, services will answer neither on published ports of the routing mesh nor at their virtual IPs",
  vxlan: "the kernel has no vxlan: overlay networks will not reach this machine",
  br_netfilter: "the kernel has no br_netfilter: containers on one bridge are not firewalled from each other",
  esp4: "the kernel has no esp4: encrypted overlay networks will not reach this machine",
  overlay: "the kernel has no overlay: the engine will use a slower storage driver",
};

/** The certificates of `engine.api` are for all addresses that the engine listens on. */
function openEndpoint(address: string, place: string): string {
  return `the engine also listens on ${address} (${place}): clients need the cluster's certificates, but with "engine.api: off" anyone who connects there has root on this machine`;
}

function requireUnmasked(name: string, { maskedUnits }: HostFacts): void {
  if (maskedUnits.length === 0) return;
  const are = maskedUnits.length === 1 ? "is" : "are";
  throw new BeltError(
    "engine.unfit",
    `${name}: ${maskedUnits.join(" and ")} ${are} masked: systemd cannot start the engine`,
    {
      hint: `unmask on that host: sudo systemctl unmask ${maskedUnits.join(" ")}`,
    },
  );
}

function requireFlags(name: string, { engineFlags, engineVersion = "" }: HostFacts, spec: EngineSpec): void {
  const conflicts = flagConflicts(engineFlags, spec, engineVersion);
  if (conflicts.length === 0) return;
  throw new BeltError(
    "engine.unfit",
    `${name}: docker.service starts the engine with ${conflicts.join("; and with ")}`,
    {
      hint: "remove each such option on that host, then run: sudo systemctl daemon-reload && sudo systemctl restart docker",
    },
  );
}

/** What cannot stay beside an engine, and how to remove it. */
const replacements: Readonly<Record<string, { readonly what: string; readonly hint: string }>> = {
  "podman-docker": {
    what: "podman-docker, which conflicts with the Docker Engine packages",
    hint: "remove it on that host: sudo apt-get remove podman-docker (podman itself can stay)",
  },
  snap: {
    what: "Docker as a snap, whose engine beltkit cannot configure",
    hint: "save its volumes, then remove it on that host: sudo snap remove docker",
  },
};

function requireClock(name: string, facts: HostFacts): void {
  const seconds = Math.abs(facts.clockSkewSeconds);
  if (seconds <= largestSkewSeconds) return;
  const direction = facts.clockSkewSeconds > 0 ? "ahead of" : "behind";
  throw new BeltError("host.unfit", `${name}'s clock is ${duration(seconds)} ${direction} this computer's`, {
    hint: "certificates and swarm joins would fail: synchronize both clocks, for example with timedatectl set-ntp true",
  });
}

function requireInstallable(name: string, facts: HostFacts, spec: EngineSpec): void {
  const instead = facts.insteadOfEngine.flatMap((one) => replacements[one] ?? [])[0];
  if (instead) throw new BeltError("host.unfit", `${name} has ${instead.what}`, { hint: instead.hint });
  if (spec.install === "never") {
    throw new BeltError("engine.unfit", `${name} has no Docker Engine, and "engine.install: never" is set`, {
      hint: `install Docker Engine ${oldestEngine} or newer there, or set "engine.install: auto"`,
    });
  }
  systemOf(name, facts);
  if (facts.freeDiskMiB < leastDiskMiB) {
    throw new BeltError(
      "host.unfit",
      `${name} has ${facts.freeDiskMiB} MiB of disk left; Docker Engine needs ${leastDiskMiB} MiB`,
      {
        hint: "free space under /var/lib, or choose a larger size",
      },
    );
  }
}

function requireEngine(name: string, version: string): void {
  if (isAtLeast(version, oldestEngine)) return;
  throw new BeltError("engine.unfit", `${name} has Docker Engine ${version}; a swarm needs ${oldestEngine} or newer`, {
    hint: "upgrade or remove the engine there, then run the same command again",
  });
}

function duration(seconds: number): string {
  if (seconds < 600) return `${seconds} s`;
  return seconds < 2 * 86_400 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 86_400)} days`;
}
