import { isRuntimeStuck } from "../../../core/hosts/probe-container.ts";
import { belt, type Command, type Finding } from "../../../util/finding.ts";
import type { FindingCode } from "../../../util/finding-codes.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import type { Link, Start } from "../overlay.ts";
import { vxlanBytes } from "../peers.ts";
import type { MachineReading } from "../read-machine.ts";
import { fullDisk } from "./engine.ts";
import { byHand, byRestart, doubt, type Explanation, engineLog, fault } from "./fault.ts";

/** The fault of a machine on which no container starts, or none joins an overlay network. Pure. */
export function startFault(
  { name, result, why }: Start,
  reading: Pick<MachineReading, "disks" | "name">,
): Finding | undefined {
  if (result === "runs") return undefined;
  if (result === "unknown")
    return doubt("container", [name], `could not test a container on ${name}: ${why}`, {
      fix: belt("doctor --answer-timeout 60s"),
    });
  if (result === "detached")
    return fault(
      "network.detached",
      [name],
      `no container joins an overlay network on ${name} (${why})`,
      byRestart([name]),
    );
  const driver = /plugin "([^"]+)" not found/.exec(why)?.[1];
  const explanation: Explanation =
    driver && /logging/.test(why)
      ? {
          cause: `the log driver ${driver} does not exist there`,
          ...byHand(`install the driver, or correct log-driver, then run ${byRestart([name]).fix}`),
        }
      : isRuntimeStuck(why)
        ? byRestart([name])
        : byHand(`fix the error that the engine reports. Engine log: ${engineLog([name])}`);
  return fault(
    "container.not-starting",
    [name],
    `no container starts on ${name} (${why})`,
    fullDisk(reading) ?? explanation,
  );
}

/** Unknown names between containers. Pure. */
export function nameFaults(links: readonly Link[]): readonly Finding[] {
  const unnamed = links.filter(({ resolves }) => !resolves);
  return between(
    "network.names",
    unnamed,
    "containers do not find each other by name, although the ports are open",
    byRestart,
  );
}

/** Whether no packet arrives. Where the names are unknown, so are the addresses. */
export function isDead({ largest, resolves }: Link): boolean {
  return largest === 0 && resolves;
}

/** Lost packets between containers. `setsMtu` if all engines can be given a default MTU; `whyDead` if a cause was found. Pure. */
export function linkFaults(links: readonly Link[], setsMtu: boolean, whyDead?: Explanation): readonly Finding[] {
  const narrow = links.filter(({ largest, mtu }) => largest > 0 && largest < mtu);
  const fits = Math.min(...narrow.map(({ largest }) => largest));
  const sent = Math.max(...narrow.map(({ mtu }) => mtu));
  const mtu = Math.max(576, fits + vxlanBytes);
  return [
    ...between(
      "network.no-traffic",
      links.filter(isDead),
      "overlay networks pass no traffic, although the ports are open",
      (names) => whyDead ?? byRestart(names),
    ),
    ...between(
      "network.mtu",
      narrow,
      `overlay networks drop full-size packets of ${sent} bytes, while packets of ${fits} bytes arrive`,
      () => ({
        cause: "the MTU is too large, so transfers hang",
        ...(setsMtu
          ? { fix: mtuCommand(mtu) }
          : byHand(`create each overlay network with --opt com.docker.network.driver.mtu=${mtu}`)),
      }),
    ),
  ];
}

/** One fault for some links. The suspects are the machines that have the most of them. */
function between(
  code: FindingCode & `network.${string}`,
  some: readonly Link[],
  what: string,
  explain: (suspects: readonly string[]) => Explanation,
): readonly Finding[] {
  if (some.length === 0) return [];
  const machines = [...new Set(some.flatMap(({ from, to }) => [from, to]))];
  const count = (machine: string) => some.filter(({ from, to }) => from === machine || to === machine).length;
  const most = Math.max(...machines.map(count));
  const suspects = machines.filter((machine) => count(machine) === most);
  const rest = machines.filter((machine) => !suspects.includes(machine));
  const ends = rest.length === 0 ? compressNames(suspects) : `${compressNames(suspects)} and ${compressNames(rest)}`;
  return [fault(code, [...suspects, ...rest], `between ${ends}, ${what}`, explain(suspects))];
}

/** The file's `default-network-opts` replace all that belt has chosen, so they name bridges too. */
function mtuCommand(mtu: number): Command {
  const settings = ["overlay", "bridge"].map(
    (driver) => String.raw`engine.daemon.default-network-opts.${driver}.com\.docker\.network\.driver\.mtu=${mtu}`,
  );
  return belt("cluster update", ...settings);
}
