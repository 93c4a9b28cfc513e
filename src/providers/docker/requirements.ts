import { z } from "zod";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { bytesText } from "../../util/text/bytes-text.ts";
import type { Problem, ProviderSpec } from "../provider.ts";
import { sizeError, unlimited } from "../size.ts";
import { plainHostConfig, removeContainer, runToEnd } from "./containers.ts";
import type { OuterEngine } from "./engine.ts";
import { labelsOf } from "./labels.ts";
import { networkProblems } from "./network.ts";
import { portProblems } from "./ports.ts";

const mebibyte = 2 ** 20;
/** What an idle node needs, and what the engine's host needs for itself. */
const memory = { machine: 150 * mebibyte, host: 400 * mebibyte };
/** The free space that the bootstrap asks of a machine. */
const leastDiskBytes = 2048 * mebibyte;

const infoSchema = z.object({
  OSType: z.string(),
  MemTotal: z.number(),
  SecurityOptions: z.array(z.string()).nullish(),
});
const versionSchema = z.object({ Components: z.array(z.object({ Name: z.string() })).nullish() });

/** What the engine says about itself that rules out these machines. */
export async function findProblems(
  engine: OuterEngine,
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const hint = "Use sizes such as 512mb, 2gb, 2cpu or 2cpu-4gb.";
  const sizes = [...new Set(spec.requests.map(({ size }) => size ?? unlimited))].flatMap(
    (size) => sizeError(size) ?? [],
  );
  const asked = [...sizes.map((message) => ({ message, hint })), ...portProblems(spec)];
  try {
    const problem = await unfit(engine, spec, signal);
    return [...asked, ...(problem ? [problem] : await networkProblems(engine, spec, signal))];
  } catch (error) {
    if (!isBeltError(error, "provider.requirements")) throw error;
    return [...asked, { message: error.message, hint: error.hint ?? "" }];
  }
}

async function unfit(engine: OuterEngine, spec: ProviderSpec, signal: AbortSignal): Promise<Problem | undefined> {
  const other =
    "Use Docker Desktop, Colima, OrbStack or Docker Engine as a system service; list your engines with: docker context ls";
  const address = await engine.address();
  if (!/^(unix:|tcp:\/\/(localhost|127\.[\d.]+|\[::1\])(:|$))/.test(address))
    return {
      message: `the engine at ${address} is on another host, but the docker provider's machines are reachable only from the engine's own host`,
      hint: `Run belt on that host, or switch to a local engine. ${other}`,
    };
  const [info, { Components }] = await Promise.all([
    engine.get("/info", infoSchema, signal),
    engine.get("/version", versionSchema, signal),
  ]);
  const has = (option: string) => info.SecurityOptions?.some((one) => one.split(",")[0] === `name=${option}`);
  if (Components?.some(({ Name }) => /podman/i.test(Name)))
    return { message: `the engine at ${address} is Podman, which the docker provider does not support`, hint: other };
  if (has("rootless"))
    return {
      message: `the engine at ${address} is rootless, so it cannot create the overlay networks that a swarm needs`,
      hint: other,
    };
  if (has("userns"))
    return {
      message: `the engine at ${address} has userns-remap enabled, so it cannot run machines, which are privileged containers`,
      hint: other,
    };
  if (info.OSType !== "linux")
    return {
      message: `the engine at ${address} runs ${info.OSType} containers`,
      hint: "Switch Docker Desktop to Linux containers.",
    };
  const count = spec.machineCount ?? spec.requests.length;
  const needed = memory.host + count * memory.machine;
  if (spec.requests.length === 0 || info.MemTotal >= needed) return undefined;
  return {
    message: `Docker has ${bytesText(info.MemTotal)} of memory, but ${count} machines need ${bytesText(needed)}`,
    hint: "Use fewer machines, or give Docker more memory: in Docker Desktop's settings, in .wslconfig, or with colima start --memory",
  };
}

/** A module may be built in, loadable or absent, and only using it tells. This also loads those that machines cannot load later. */
const trial = `modprobe -qa overlay br_netfilter ip_vs ip_vs_rr xt_ipvs 2>/dev/null
echo "free $(df -Pk /var/lib/docker | sed -n '2s/[^ ]* *[^ ]* *[^ ]* *\\([0-9]*\\).*/\\1/p')"
said=$(ip link add trial type vxlan id 1 dstport 4789 2>&1) || echo "lacks vxlan, for overlay networks: $said"
said=$(iptables -t nat -A POSTROUTING -j MASQUERADE 2>&1) || echo "lacks NAT with nf_tables, for the machines' engines: $said"
true`;

/** The host's modules, which a machine's engine loads as it needs them. */
export const modulesBind = "/lib/modules:/lib/modules:ro";

/** Tries in a short-lived container what the engine cannot be asked. @throws BeltError `provider.requirements` */
export async function requireKernelAndDisk(engine: OuterEngine, image: string, signal: AbortSignal): Promise<void> {
  const Mounts = [
    { Type: "volume", Target: "/var/lib/docker", VolumeOptions: { NoCopy: true, Labels: labelsOf("work") } },
  ];
  const HostConfig = { ...plainHostConfig, Privileged: true, NetworkMode: "none", Binds: [modulesBind], Mounts };
  const config = { Image: image, Entrypoint: ["sh", "-c", trial], Tty: true, Labels: labelsOf("work"), HostConfig };
  const id = await engine.create("/containers/create", config, signal);
  const lines: string[] = [];
  try {
    const late = { ms: 120_000, what: "the container that tests Docker's kernel and disk did not finish" };
    await withDeadline(late, engine.context.clock, signal, (inner) =>
      runToEnd(engine, id, (line) => lines.push(line), inner),
    );
  } finally {
    await removeContainer(engine, id, new AbortController().signal);
  }
  const problem = judgeTrial(lines);
  if (problem) throw new BeltError("provider.requirements", problem.message, { hint: problem.hint });
}

/** What the trial's lines rule out. */
export function judgeTrial(lines: readonly string[]): Problem | undefined {
  const lacking = lines.filter((line) => line.startsWith("lacks "));
  if (lacking.length > 0)
    return {
      message: `the kernel that Docker runs on ${lacking.join("; and ")}`,
      hint: "If the kernel was updated since the last boot, reboot. Otherwise use a kernel with these modules; in WSL: wsl --update",
    };
  const free = 1024 * Number(lines.map((line) => /^free (\d+)$/.exec(line)?.[1]).find(Boolean));
  if (!(free < leastDiskBytes)) return undefined;
  return {
    message: `Docker has ${bytesText(free)} of disk space left, but machines need ${bytesText(leastDiskBytes)}`,
    hint: "Free some space, or give Docker a larger disk. See what uses the space: docker system df",
  };
}
