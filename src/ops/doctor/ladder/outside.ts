import { onMachines } from "../../../core/hosts/on-machines.ts";
import { daemonJsonFile } from "../../../core/hosts/steps/paths.ts";
import { type Fields, field, mustRunScript } from "../../../core/hosts/steps/script.ts";
import type { Connection } from "../../../ssh/connection.ts";
import { belt, type Finding } from "../../../util/finding.ts";
import { byHand, byRestart, byUp, type Explanation, fault } from "./fault.ts";

/** Reports what containers need to leave their host: forwarding, masquerading, and the engine's rules. */
const script = `
read -r forward </proc/sys/net/ipv4/ip_forward
say forward "$forward"
say file "$(grep -lsE '^[[:space:]]*net.ipv4.(ip_forward|conf.all.forwarding)[[:space:]]*=[[:space:]]*0' /etc/sysctl.conf /etc/sysctl.d/*.conf | tail -n 1)"
for key in iptables ip-masq ip-forward; do
  if grep -qsE "\\"$key\\"[[:space:]]*:[[:space:]]*false" ${daemonJsonFile}; then say off $key; fi
done
rules=$(iptables-save 2>/dev/null; iptables-legacy-save 2>/dev/null; nft -s list ruleset 2>/dev/null)
if echo "$rules" | grep -qiE 'masquerade|snat'; then say masquerades yes; fi
if echo "$rules" | grep -qE 'docker_gwbridge.*MASQUERADE'; then say engineMasquerades yes; fi
filters=$(iptables -w 1 -S 2>/dev/null)
if echo "$filters" | grep -q '^-A FORWARD .*DOCKER' && echo "$filters" | grep -qE -- '-i docker_gwbridge( ! -o \\S+)? -j ACCEPT'; then
  say engineForwards yes
fi
say userRule "$(iptables -w 1 -v -S DOCKER-USER 2>/dev/null | grep -E -- '-c [1-9].* -j (DROP|REJECT)' | sed 's/ -c [0-9]* [0-9]*//; q')"`;

/**
 * Why containers do not get beyond their node.
 *
 * @param failure what a container failed to reach. Without it, nothing was tried, and only settings that rule it out are a fault.
 * @throws BeltError `ssh.*`
 */
export async function outsideFault(
  connection: Connection,
  failure: string | undefined,
  signal: AbortSignal,
): Promise<Finding | undefined> {
  const fields = await mustRunScript(
    connection,
    { title: "check outbound traffic from containers", text: script },
    signal,
  );
  return judgeOutside(connection.name, failure, fields);
}

/** {@link outsideFault} from what the machine reported. Pure. */
export function judgeOutside(name: string, failure: string | undefined, fields: Fields): Finding | undefined {
  const isRuledOut = field(fields, "forward") === "0" || !fields.has("masquerades");
  if (failure === undefined && !isRuledOut) return undefined;
  const measured = failure ?? `containers on ${name} cannot reach anything outside that node`;
  return fault("network.outbound", [name], measured, explain(name, fields));
}

function explain(name: string, fields: Fields): Explanation {
  const isOff = field(fields, "forward") === "0";
  const key = fields.get("off")?.find((one) => (one === "ip-forward") === isOff);
  if (key)
    return { cause: `${daemonJsonFile} has "${key}": false`, fix: belt("cluster update", `engine.daemon.${key}=true`) };
  const file = field(fields, "file");
  if (isOff)
    return { ...byUp, cause: `net.ipv4.ip_forward is 0${file && `, which ${file} sets whenever it is loaded`}` };
  if (!fields.has("engineMasquerades") || !fields.has("engineForwards"))
    return {
      ...byRestart([name]),
      cause: "the engine's iptables rules are missing, as happens after a flush or a firewall reload",
    };
  const rule = field(fields, "userRule");
  if (rule)
    return { cause: `the iptables rule "${rule}" drops the containers' packets`, ...byHand("change that rule") };
  return byHand(`check the forwarding rules on ${name}: ${onMachines([name], "iptables-save -c; nft list ruleset")}`);
}
