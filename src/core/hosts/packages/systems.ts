import { oldestSystems } from "../../../providers/oldest-systems.ts";
import { BeltError } from "../../../util/errors.ts";
import { isAtLeast } from "../../plan/engine-versions.ts";
import type { HostFacts } from "../inspect/facts.ts";

/** A distribution on which an engine can be installed. */
export interface SupportedSystem {
  /** ID of /etc/os-release. */
  readonly id: string;
  readonly title: string;
  /** The oldest VERSION_ID; a system without one (Debian testing) counts as the newest. */
  readonly oldest: string;
  /** The distribution's own packages: the engine, and its client, which some releases have inside the engine's. */
  readonly enginePackage: string;
  readonly clientPackage: string;
  /** The folder of Docker's apt repository for it. */
  readonly dockerRepositoryUrl: string;
}

/** Every distribution on which an engine can be installed. Add new ones here; all of them use apt. */
const systems: readonly SupportedSystem[] = [
  {
    id: "debian",
    title: "Debian",
    oldest: oldestSystems.debian,
    enginePackage: "docker.io",
    clientPackage: "docker-cli",
    dockerRepositoryUrl: "https://download.docker.com/linux/debian",
  },
  {
    id: "ubuntu",
    title: "Ubuntu",
    oldest: oldestSystems.ubuntu,
    enginePackage: "docker.io",
    clientPackage: "docker-cli",
    dockerRepositoryUrl: "https://download.docker.com/linux/ubuntu",
  },
];

/** The address of Docker's apt repository for a distribution, by its ID in /etc/os-release. */
export function dockerRepositoryOf(id: string): string | undefined {
  return systems.find((system) => system.id === id)?.dockerRepositoryUrl;
}

const architectures: readonly string[] = ["amd64", "arm64"];

/**
 * The entry for a host on which an engine is to be installed.
 *
 * @throws BeltError `host.unsupported`, naming the system or the architecture.
 */
export function systemOf(name: string, facts: HostFacts): SupportedSystem {
  const found = systems.find((system) => system.id === facts.system);
  const hint = `install Docker Engine yourself and set "engine.install: never", or use ${supported()}`;
  if (found === undefined || (facts.systemVersion !== "" && !isAtLeast(facts.systemVersion, found.oldest))) {
    const called = `${found?.title ?? (facts.system || "an unknown system")} ${facts.systemVersion}`.trim();
    throw new BeltError("host.unsupported", `${name} runs ${called}: beltkit cannot install an engine there`, { hint });
  }
  if (!architectures.includes(facts.architecture)) {
    throw new BeltError(
      "host.unsupported",
      `${name} has the architecture ${facts.architecture}: beltkit cannot install an engine there`,
      {
        hint,
      },
    );
  }
  return found;
}

/** The name of a host's system in messages: `Debian 13`. */
export function titleOf(facts: HostFacts): string {
  const title = systems.find((system) => system.id === facts.system)?.title ?? (facts.system || "Linux");
  return `${title} ${facts.systemVersion}`.trim();
}

function supported(): string {
  const names = systems.map((system) => `${system.title} ${system.oldest}+`);
  return `${names.join(" or ")} on ${architectures.join(" or ")}`;
}
