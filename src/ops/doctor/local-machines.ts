import { belt, type Finding, passed, problem, unknown, warning } from "../../util/finding.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { bytesText } from "../../util/text/bytes-text.ts";
import type { Check, CheckContext } from "./check.ts";

/** The programs that the local provider runs, and the Debian package of each. */
const programs: readonly (readonly [program: string, packageName: string])[] = [
  ["systemd-nspawn", "systemd-container"],
  ["mmdebstrap", "mmdebstrap"],
  ["ip", "iproute2"],
  ["iptables", "iptables"],
  ["nsenter", "util-linux"],
];

/** With less than this, an image and a few machines do not fit, in bytes. */
const littleDisk = 4 * 1024 ** 3;
/** With less than this, three machines with a few services do not fit, in bytes. */
const littleMemory = 1024 ** 3;

/** Whether machines can be created on this host. */
export const localMachinesCheck: Check = {
  title: "local machines",
  provider: "local",
  look: async (context) => {
    const { platform, uid } = context.host;
    if (platform !== "linux") {
      const fix = `${belt("cluster new --provider PROVIDER NAME")}`;
      return [
        problem("local.not-linux", "local machines", `local machines need Linux, and this host runs ${platform}`, fix),
      ];
    }
    return [checkUser(uid), await checkPrograms(context), await inspectDisk(context), checkMemory(context)];
  },
};

function checkUser(uid: number): Finding {
  if (uid === 0) return passed("root", "running as root");
  return problem("local.not-root", "root", `running as user ${uid}; local machines need root`, "sudo belt up");
}

async function checkPrograms({ host }: CheckContext): Promise<Finding> {
  const found = await Promise.all(
    programs.map(async (entry) => ({ entry, path: await host.findProgram(entry[0], { system: true }) })),
  );
  const missing = found.filter(({ path }) => path === undefined).map(({ entry }) => entry);
  if (missing.length === 0) return passed("packages", programs.map(([program]) => program).join(", "));
  const packages = [...new Set(missing.map(([, packageName]) => packageName))];
  const message = `missing: ${missing.map(([program]) => program).join(", ")}`;
  const fix = belt("up --yes").explained(
    "",
    ` installs them, or: ${quoteCommand(["apt-get", "install", ...packages])}`,
  );
  return problem("local.packages", "packages", message, fix);
}

async function inspectDisk({ host, env }: CheckContext): Promise<Finding> {
  const root = env["BELT_LOCAL_ROOT"] || "/var/lib/beltkit";
  const free = await host.freeBytes(root);
  if (free === undefined) return unknown("local.unknown", "disk", `cannot read ${root}`);
  const what = `${bytesText(free)} free for ${root}`;
  if (free >= littleDisk) return passed("disk", what);
  return warning("local.low-disk", "disk", what, "Free some space, or set BELT_LOCAL_ROOT to a larger disk");
}

function checkMemory({ host }: CheckContext): Finding {
  const what = `${bytesText(host.memoryBytes)} of memory`;
  if (host.memoryBytes >= littleMemory) return passed("memory", what);
  return warning("local.low-memory", "memory", what, "Use fewer machines: belt template show quickstart > cluster.yml");
}
