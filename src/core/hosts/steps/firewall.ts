import { BeltError } from "../../../util/errors.ts";
import { arrivalOf } from "../firewall/arrival.ts";
import { linkRules } from "../firewall/link-rules.ts";
import { firewallRules } from "../firewall/rules.ts";
import { checkScript, filesOf, type RuleTexts, removeFirewall } from "../firewall/scripts.ts";
import { putOnTrial } from "../firewall/trial.ts";
import { aptFunctions, installFailed, runApt } from "../packages/apt.ts";
import { sha256 } from "./file-scripts.ts";
import { type Fields, field, mustRunScript, type Script } from "./script.ts";
import {
  changing,
  type HostFirewallSpec,
  type Inspection,
  inspectingFirst,
  type Step,
  type StepContext,
} from "./step.ts";
import { waitReady } from "./wait-ready.ts";

const reading: Script = { title: "read the firewall", text: checkScript };

/**
 * Applies the cluster file's firewall on a host that has no provider firewall: two nftables tables of ours, also after a reboot.
 * New rules are on trial until a new connection succeeds. If the file no longer has a firewall, ours is removed.
 *
 * @throws BeltError `firewall.lockout` for rules that would lock us out, `host.unfit` for a host that does not support them,
 *   `engine.install` if apt cannot install nft, `host.busy`.
 */
export const firewall: Step = inspectingFirst({
  phase: "firewall",
  title: "Firewall",
  reads: reading,
  look: async (context, signal) => {
    const { hostFirewall, connection } = context;
    if (hostFirewall === undefined) return { detail: "none on the host", changes: [] };
    const fields = await mustRunScript(connection, reading, signal);
    if (!hostFirewall.spec) return withoutFirewall(fields);
    const [arrival, members] = await Promise.all([
      arrivalOf(connection, { reported: field(fields, "connection"), port: context.machine.port }, signal),
      hostFirewall.members(signal),
    ]);
    const common = { firewall: hostFirewall.spec, group: context.machine.group, members };
    const rules = {
      own: firewallRules({ ...common, sshPort: arrival.port, outsideBridges: fields.get("bridge") ?? [] }),
      links: linkRules({ ...common, links: fields.get("link") ?? [] }),
    };
    const detail = detailOf(hostFirewall.spec, members);
    if (isThere(fields, rules)) return { detail, changes: [] };
    const { operators } = hostFirewall.spec;
    const hasNft = field(fields, "nft") === "yes";
    const changes = [...(hasNft ? [] : ["install nftables"]), "load the rules of the cluster file, also at boot"];
    return changing(detail, changes, async (acting, inner) => {
      if (!hasNft) await installNft(acting, inner);
      await putOnTrial({ ...acting, hostFirewall, rules, arrival, operators }, inner);
    });
  },
});

/** Whether the rules are loaded as confirmed, maintained, the same at the next boot, and not on trial. */
function isThere(fields: Fields, rules: RuleTexts): boolean {
  return (
    field(fields, "loaded") !== "" &&
    field(fields, "loaded") === field(fields, "recorded") &&
    field(fields, "files") === sha256(filesOf(rules)) &&
    field(fields, "wanted") === "yes" &&
    field(fields, "kept") === "yes" &&
    field(fields, "trial") !== "yes"
  );
}

function withoutFirewall(fields: Fields): Inspection {
  const ours = ["loaded", "recorded", "files", "trial"].some((key) => fields.has(key));
  if (!ours) return { detail: "none in the cluster file", changes: [] };
  const changes = ["remove beltkit's firewall: the cluster file has none"];
  return changing("removed: the cluster file has none", changes, ({ connection }, signal) =>
    removeFirewall(connection, signal),
  );
}

function detailOf({ operators, publish }: NonNullable<HostFirewallSpec["spec"]>, members: readonly string[]): string {
  const open = publish.length === 0 ? "nothing published" : `${publish.length} published`;
  return `${members.length} member addresses, ${operators.length} operator networks, ${open}`;
}

/**
 * Installs the distribution's nft package. Its service, which would load its own rules at boot, stays off, as the package
 * installs it.
 *
 * @throws BeltError `host.unfit` without apt, `engine.install` if apt fails, `host.busy`.
 */
export async function installNft(context: StepContext, signal: AbortSignal): Promise<void> {
  const { name } = context.machine;
  await waitReady(context, signal);
  const script = { title: "install nft", text: nftScript };
  const result = await runApt(context, script, signal);
  if (result.code === noApt)
    throw new BeltError("host.unfit", `${name} has no nft, which the firewall needs, and no apt to install it`, {
      hint: "Install nftables on the host, then run the same command again.",
    });
  if (result.code !== 0) throw installFailed(name, "cannot install nftables", result);
}

const noApt = 3;

/** Refreshes apt's lists only if it must. nft reads the names of protocols from netbase, which minimal images lack. */
export const nftScript = `${aptFunctions}
command -v apt-get >/dev/null 2>&1 || { rm -f "$log"; exit ${noApt}; }
repair
if ! install_packages nftables netbase; then
  refresh
  if ! install_packages nftables netbase; then tail -n 60 "$log"; rm -f "$log"; exit 1; fi
fi
rm -f "$log"`;
