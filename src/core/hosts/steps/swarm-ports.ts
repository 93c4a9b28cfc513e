import { isIPv4 } from "node:net";
import { defaultDataPathPort } from "../../../swarm/ports.ts";
import { BeltError } from "../../../util/errors.ts";
import { type Finding, warning } from "../../../util/finding.ts";
import { isWithin } from "../firewall/merge.ts";
import type { HostFacts } from "../inspect/facts.ts";
import { allowedOn, firewalldCommands } from "../inspect/firewalld.ts";
import { inputCommands } from "../inspect/input-rules.ts";
import { mustRunScript } from "./script.ts";
import { changing, type InspectContext, inspectingFirst, type Step } from "./step.ts";

/**
 * What the machines of a swarm need of each other, each as `2377/tcp`:
 * https://docs.docker.com/engine/swarm/swarm-tutorial/#open-protocols-and-ports-between-the-hosts.
 */
function neededPorts(dataPathPort: number = defaultDataPathPort): readonly string[] {
  return ["2377/tcp", "7946/tcp", "7946/udp", `${dataPathPort}/udp`];
}

/**
 * Lets the swarm's other machines in where ufw or firewalld is on, as in DigitalOcean's image with Docker: on the private network
 * of a machine that was created for the cluster. The firewall of an existing host is its owner's; such a host is refused before
 * anything on it changes, with the commands to type.
 *
 * @throws BeltError `host.unfit`
 */
export const swarmPorts: Step = {
  ...inspectingFirst({
    phase: "firewall",
    title: "Swarm ports",
    look: async (context) => {
      const { machine, facts } = context;
      const { program, closed, commands } = filterOn(context);
      const network = linkOf(machine.privateAddress, facts);
      if (machine.given || network === undefined)
        throw new BeltError(
          "host.unfit",
          `${machine.name}: ${program} blocks ${closed.join(", ")}, which the other machines of the swarm must reach`,
          { hint: `open the ports on that host: ${commands.map((command) => `sudo ${command}`).join(" && ")}` },
        );
      const detail = `${program} allows swarm traffic on ${network}`;
      return changing(
        detail,
        [`open the swarm's ports in ${program}, on ${network}`],
        async ({ connection }, signal) => {
          const script = { title: `open the swarm's ports in ${program}`, text: commands.join(" &&\n") };
          await mustRunScript(connection, script, signal);
        },
      );
    },
  }),
  // A machine of ours may join by docker's own commands: its ports are open from the beginning. Elsewhere, a node that is in its
  // swarm has them open, however that was done.
  isDue: (context) => {
    const { machine, facts, isNode = false } = context;
    const isOurs = !machine.given && linkOf(machine.privateAddress, facts) !== undefined;
    return (isOurs || (isNode && !facts.swarmState)) && filterOn(context).closed.length > 0;
  },
};

/** Whether a host's own firewall closes what it does not name, on every link. Published ports of containers pass it. */
export function isFiltered({ ufw, firewalld = [], dropsInput }: HostFacts): boolean {
  const zones = firewalld.filter(
    ({ name, isDefault, interfaces }) => name !== "docker" && (isDefault || interfaces[0]),
  );
  const lists = [...zones.map(({ allowed }) => allowed), ...(ufw ? [ufw] : [])];
  return dropsInput || (lists.length > 0 && !lists.some((allowed) => allowed.includes("any any")));
}

/**
 * Warns of rules by hand that drop what they do not name, on a host that is to be a node. Whether they let the other machines in cannot
 * be told for sure, so it is no reason to refuse the host.
 */
export function closedInput(context: InspectContext): readonly Finding[] {
  const { machine, facts, dataPathPort, isNode = false } = context;
  const { closedBy } = facts;
  if (closedBy === undefined || !isNode || facts.swarmState) return [];
  const by = closedBy.startsWith("iptables") ? `its ${closedBy} rules drop` : `its nftables chain "${closedBy}" drops`;
  const commands = inputCommands(closedBy, { sources: sourcesOf(context), dataPathPort }).map(
    (command) => `sudo ${command}`,
  );
  const message = `${by} incoming traffic by default, and no rule mentions the swarm's ports (${neededPorts(dataPathPort).join(", ")})`;
  const fix = `unless the other machines are already allowed in, run on the host: ${commands.join(" && ")}; then add the same rules to those loaded at boot`;
  return [warning("host.drops-input", machine.name, message, fix)];
}

/** The host's own firewall: which ports of the swarm it closes, and the commands that open them. */
interface HostFilter {
  readonly program: "ufw" | "firewalld";
  readonly closed: readonly string[];
  readonly commands: readonly string[];
}

function filterOn(context: InspectContext): HostFilter {
  const { machine, facts, dataPathPort = defaultDataPathPort } = context;
  const sources = sourcesOf(context);
  const { ufw, firewalld } = facts;
  const own = [machine.privateAddress, machine.publicAddress].find((address) => linkOf(address, facts) !== undefined);
  const link = linkOf(own, facts);
  if (firewalld === undefined)
    return {
      program: "ufw",
      closed: ufw === undefined ? [] : closedPorts(ufw, dataPathPort),
      commands: ufwCommands({ link, sources, dataPathPort }),
    };
  return {
    program: "firewalld",
    closed: closedPorts(allowedOn(link, firewalld), dataPathPort),
    commands: firewalldCommands(firewalld, { link, sources, dataPathPort }),
  };
}

/** The needed ports that are not let in. Rules may limit the sources: that is not judged here. */
function closedPorts(allowed: readonly string[], dataPathPort: number): readonly string[] {
  const rules = allowed.map((rule) => rule.split(" "));
  return neededPorts(dataPathPort).filter((needed) => {
    const [port, protocol = ""] = needed.split("/");
    return !rules.some(([of = "", ports = ""]) => [protocol, "any"].includes(of) && covers(ports, Number(port)));
  });
}

/** Whether a list such as `22,2000:3000` or `any` has a port. */
function covers(ports: string, port: number): boolean {
  return ports.split(",").some((part) => {
    const [from = 0, to = from] = part.split(":").map(Number);
    return part === "any" || (from <= port && port <= to);
  });
}

/** Where the other machines are: in the host's private network, and at the addresses of the file outside of it. Empty if unknown. */
function sourcesOf({ machine: { privateAddress }, facts, otherHosts = [] }: InspectContext): readonly string[] {
  if (privateAddress === undefined || linkOf(privateAddress, facts) === undefined) return [];
  const network = facts.networks.find((one) => isWithin(privateAddress, [one]));
  if (network === undefined) return [];
  return [network, ...otherHosts.filter((address) => isIPv4(address) && !isWithin(address, [network]))];
}

function linkOf(address: string | undefined, { addresses }: InspectContext["facts"]): string | undefined {
  return addresses.find((one) => one.address === address)?.interface;
}

/** ESP is for encrypted overlay networks. */
function ufwCommands({
  link,
  sources,
  dataPathPort,
}: {
  readonly link: string | undefined;
  readonly sources: readonly string[];
  readonly dataPathPort: number;
}): readonly string[] {
  return (sources.length === 0 ? ["any"] : sources).flatMap((source) => {
    const allow = `ufw allow${link === undefined ? "" : ` in on ${link}`} from ${source} to any`;
    return [`${allow} port 2377,7946 proto tcp`, `${allow} port ${dataPathPort},7946 proto udp`, `${allow} proto esp`];
  });
}
