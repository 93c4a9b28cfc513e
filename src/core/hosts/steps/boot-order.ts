import { hostIn } from "../../../swarm/ports.ts";
import { swarmAddressesIn } from "../engine/configuration.ts";
import { removeFolderOf } from "../engine/engine-unit.ts";
import { stageFunctions, writeLines } from "./file-scripts.ts";
import { earlyBindFile, mountDropInFile } from "./paths.ts";
import { mustRunScript } from "./script.ts";
import { changing, type InspectContext, inspectingFirst, type Step } from "./step.ts";

/**
 * Makes the engine independent of the order in which a host's services start, without restarting it.
 *
 * A node listens for the swarm on one address only, and tries that once, when its engine starts. The kernel therefore lets it bind
 * an address that comes later. Waiting for the address would need a time limit, and would never end for a tunnel that runs in a
 * container. An engine that starts before its `data-root` is mounted begins anew in the empty folder, so it waits for that mount.
 */
export const bootOrder: Step = inspectingFirst({
  phase: "configure",
  title: "Boot order",
  isDue: (context) => bootChanges(context).length > 0,
  look: async (context) => {
    const changes = bootChanges(context);
    const phrases = changes.map(({ phrase }) => phrase);
    return changing("starts correctly after a reboot", phrases, async (acting, signal) => {
      const text = [stageFunctions, ...changes.flatMap(({ lines }) => lines)].join("\n");
      await mustRunScript(acting.connection, { title: "prepare the engine for a reboot", text }, signal);
      const bindsEarly = acting.facts.bindsEarly || needsEarlyBind(acting);
      acting.facts = { ...acting.facts, bindsEarly, awaitedMount: dataRootOf(acting) };
    });
  },
});

type Booting = Pick<InspectContext, "engineSpec" | "facts" | "hostSpec" | "isNode" | "machine">;

/** A change on a host: as a phrase after "would", and as lines of a script. */
interface BootChange {
  readonly phrase: string;
  readonly lines: readonly string[];
}

/** What {@link bootOrder} would change on a host. Pure. */
export function bootChanges(context: Booting): readonly BootChange[] {
  const { bindsEarly, awaitedMount } = context.facts;
  const root = dataRootOf(context);
  return [
    ...(!bindsEarly && needsEarlyBind(context) ? [earlyBind] : []),
    ...(root === awaitedMount ? [] : [mount(root)]),
  ];
}

/**
 * A node that was joined by hand usually listens on all addresses, and those of an adopted swarm stay as their owner set them up. A
 * setting of the cluster file decides by itself.
 */
function needsEarlyBind({ isNode, facts, hostSpec, machine }: Booting): boolean {
  if (!isNode || bindKeys.some((key) => hostSpec?.sysctl[key] !== undefined)) return false;
  if (!facts.swarmState) return true;
  if (machine.given?.node !== undefined) return false;
  return !["", "0.0.0.0", "::"].includes(hostIn(swarmAddressesIn(facts)?.ListenAddr ?? ""));
}

const bindKeys = ["net.ipv4.ip_nonlocal_bind", "net.ipv6.ip_nonlocal_bind"];
const eachSetting = "for setting in /proc/sys/net/ipv[46]/ip_nonlocal_bind; do";

/** The minus lets a host without IPv6 boot without an error: sysctl.d(5). */
const bindText = `# Written by beltkit: the swarm listens on one address, which may come after the engine has started.
${bindKeys.map((key) => `-${key} = 1`).join("\n")}
`;

/** The file notes which settings were off before, for the release. */
const earlyBind: BootChange = {
  phrase: `write ${earlyBindFile}: the node rejoins after a reboot even if its IP address is assigned after Docker starts (ip_nonlocal_bind)`,
  lines: [
    ...writeLines(earlyBindFile, bindText, "644"),
    `${eachSetting}
  [ "$(cat "$setting")" = 0 ] || continue
  echo "# was off: $setting" >>${earlyBindFile}
  echo 1 >"$setting" || :
done 2>/dev/null`,
  ],
};

/** Removes the files of {@link bootOrder}. A setting stays on if another file of the host names it by now. */
export const undoBootOrderScript = `
if [ -e ${earlyBindFile} ]; then
  grep -qs --exclude="$(basename ${earlyBindFile})" '^[^#;]*ip_nonlocal_bind' /etc/sysctl.conf /etc/sysctl.d/*.conf ||
    ${eachSetting} ! grep -qx "# was off: $setting" ${earlyBindFile} || echo 0 >"$setting"; done 2>/dev/null
  rm -f ${earlyBindFile}
fi
if [ -e ${mountDropInFile} ]; then
  ${mount(undefined).lines.join("\n  ")}
fi`;

function dataRootOf({ engineSpec }: Booting): string | undefined {
  const root = engineSpec.daemon["data-root"];
  return typeof root === "string" && /^\/[^\n"\\]*$/.test(root) ? root : undefined;
}

/** The first line names the folder for the host's facts. */
function mount(root: string | undefined): BootChange {
  const reload = "systemctl daemon-reload";
  if (root === undefined)
    return {
      phrase: `remove ${mountDropInFile}: the cluster file sets no data-root`,
      lines: [`rm -f ${mountDropInFile}`, removeFolderOf(mountDropInFile), reload],
    };
  const text = `# beltkit ${root}\n[Unit]\nRequiresMountsFor="${root.replaceAll("%", "%%")}"\n`;
  return {
    phrase: `write ${mountDropInFile}: the engine starts only when ${root} is mounted`,
    lines: [...writeLines(mountDropInFile, text, "644"), reload],
  };
}
