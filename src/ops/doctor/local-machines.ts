import type { Finding } from "../../core/plan/planned.ts";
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
  isLocal: true,
  look: async (context) => {
    const { platform, uid } = context.host;
    if (platform !== "linux") {
      const fix = "belt cluster new --provider PROVIDER NAME";
      return [
        {
          kind: "problem",
          name: "local machines",
          what: `local machines need Linux, and this host runs ${platform}`,
          fix,
        },
      ];
    }
    return [checkUser(uid), await checkPrograms(context), await inspectDisk(context), checkMemory(context)];
  },
};

function checkUser(uid: number): Finding {
  if (uid === 0) return { kind: "ok", name: "root", what: "running as root" };
  return {
    kind: "problem",
    name: "root",
    what: `running as user ${uid}; local machines need root`,
    fix: "sudo belt up",
  };
}

async function checkPrograms({ host }: CheckContext): Promise<Finding> {
  const found = await Promise.all(
    programs.map(async (entry) => ({ entry, path: await host.findProgram(entry[0], { system: true }) })),
  );
  const missing = found.filter(({ path }) => path === undefined).map(({ entry }) => entry);
  if (missing.length === 0)
    return { name: "packages", kind: "ok", what: programs.map(([program]) => program).join(", ") };
  const packages = [...new Set(missing.map(([, packageName]) => packageName))];
  return {
    name: "packages",
    kind: "problem",
    what: `missing: ${missing.map(([program]) => program).join(", ")}`,
    fix: `belt up --yes installs them, or: ${quoteCommand(["apt-get", "install", ...packages])}`,
  };
}

async function inspectDisk({ host, env }: CheckContext): Promise<Finding> {
  const root = env["BELT_LOCAL_ROOT"] || "/var/lib/beltkit";
  const free = await host.freeBytes(root);
  if (free === undefined) return { name: "disk", kind: "unknown", what: `cannot read ${root}` };
  const what = `${bytesText(free)} free for ${root}`;
  if (free >= littleDisk) return { name: "disk", kind: "ok", what };
  return { name: "disk", kind: "warning", what, fix: "Free some space, or set BELT_LOCAL_ROOT to a larger disk" };
}

function checkMemory({ host }: CheckContext): Finding {
  const what = `${bytesText(host.memoryBytes)} of memory`;
  if (host.memoryBytes >= littleMemory) return { name: "memory", kind: "ok", what };
  return {
    name: "memory",
    kind: "warning",
    what,
    fix: "Use fewer machines: belt template show quickstart > cluster.yml",
  };
}
