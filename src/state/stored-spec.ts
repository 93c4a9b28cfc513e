import path from "node:path";
import { z } from "zod";
import { hostAddress, jumpHosts, userName } from "../config/schema/schema-parts.ts";
import type { ClusterSpec } from "../config/types.ts";
import { namePattern } from "../util/text/names.ts";
import type { SpecSource } from "./dependencies.ts";
import type { Home } from "./home/home.ts";

const optionalText = z.string().optional();

const dns = z.object({
  provider: z.string(),
  zone: z.string(),
  options: z.unknown(),
  ttl: z.number(),
  records: z.array(
    z.object({
      name: z.string(),
      target: z.union([
        z.object({ kind: z.literal("balancer") }),
        z.object({ kind: z.enum(["group", "machine"]), name: z.string() }),
      ]),
    }),
  ),
});

const balancer = z.object({
  groups: z.array(z.string()),
  ports: z.array(
    z.object({ port: z.number(), to: z.number(), check: z.object({ port: z.number(), path: optionalText }) }),
  ),
  proxyProtocol: z.boolean(),
  on: optionalText,
  size: optionalText,
  drainMs: z.number(),
});

const schema = z.object({
  name: z.string(),
  provider: z.string(),
  providerOptions: z.record(z.string(), z.unknown()),
  defaultImages: z.record(z.string(), z.string()).optional(),
  defaultKeys: z.record(z.string(), z.array(z.string())).optional(),
  providerPaths: z.record(z.string(), z.string()).optional(),
  ssh: z.object({
    user: userName.optional(),
    authorizedKeys: z.array(z.string()),
    jump: jumpHosts.optional(),
    reach: z.enum(["public", "private"]).optional(),
  }),
  engine: z.object({
    version: optionalText,
    install: z.enum(["auto", "docker", "distro", "never"]),
    api: z.enum(["members", "operators", "loopback", "off"]),
    mirrors: z.array(z.string()),
    mtu: z.number().optional(),
  }),
  swarm: z.object({
    advertise: z.string(),
    addressPools: z.array(z.object({ base: z.string(), size: z.number() })),
    autolock: z.boolean().optional(),
    certExpiryHours: z.number().optional(),
    dataPathPort: z.number().optional(),
    dataPathAddr: z.string().optional(),
    taskHistory: z.number().optional(),
    snapshotInterval: z.number().optional(),
  }),
  limits: z.object({ maxMachines: z.number(), maxFailures: z.number(), maxHourlyPrice: z.number().optional() }),
  firewall: z
    .object({
      operators: z.array(z.string()),
      engineForMembers: z.boolean(),
      engineForOperators: z.boolean(),
      dataPathPort: z.number().optional(),
      memberPorts: z.array(z.number()).optional(),
      publish: z.array(
        z.object({
          protocol: z.enum(["tcp", "udp"]),
          from: z.number(),
          to: z.number(),
          sources: z.array(z.string()),
          groups: z.array(z.string()),
        }),
      ),
    })
    .optional(),
  balancer: balancer.optional(),
  dns: dns.optional(),
  drain: z
    .object({ how: z.enum(["evacuate", "at-once"]).default("evacuate"), localVolumes: z.enum(["keep", "move"]) })
    .default({ how: "evacuate", localVolumes: "keep" }),
  watch: z
    .object({
      restartAfterMs: z.number(),
      replaceAfterMs: z.number(),
      growAfterMs: z.number(),
      shrinkAfterMs: z.number(),
      heal: z.record(z.string(), z.enum(["off", "restart", "replace"])),
      machines: z.array(z.string()).optional(),
      onActiveManagers: z.boolean().optional(),
    })
    .optional(),
  pinToData: z.boolean().optional(),
  protect: z.boolean(),
  hasDisks: z.literal(true).optional(),
  groups: z.array(z.string()).default([]),
  machines: z.array(
    z.object({
      name: z.string().regex(namePattern),
      group: z.string(),
      role: z.enum(["manager", "worker", "none", "bare"]),
      provider: z.string(),
      size: optionalText,
      image: optionalText,
      availability: z.enum(["active", "pause", "drain"]),
      labels: z.record(z.string(), z.string()),
      disks: z
        .array(z.object({ name: z.string(), sizeGiB: z.number(), mount: z.string(), from: optionalText }))
        .optional(),
      host: z
        .object({
          address: hostAddress,
          privateAddress: optionalText,
          user: userName.optional(),
          port: z.number().optional(),
          jump: jumpHosts.optional(),
          node: optionalText,
        })
        .optional(),
    }),
  ),
});

/** The journal's record of a cluster file or template. The path is relative to the home: a folder can be moved with its `.belt`. */
export function storedDescription(home: Home, spec: ClusterSpec, from: SpecSource) {
  const source =
    from.kind === "file"
      ? { ...from, path: path.relative(home.path, from.path) }
      : { kind: from.kind, name: from.name };
  return { kind: "spec", source, spec: toStored(spec) } as const;
}

/**
 * The part of a cluster file that the journal stores: enough to find, reach and remove the cluster's machines. `engine.daemon` is
 * left out, because a user's daemon.json may contain a credential.
 */
export function toStored(spec: ClusterSpec): unknown {
  return schema.parse(spec);
}

/** The stored cluster file, or `undefined` if there is none that this version can read. */
export function fromStored(stored: unknown): ClusterSpec | undefined {
  const parsed = schema.safeParse(stored);
  if (!parsed.success) return undefined;
  const { data } = parsed;
  return {
    ...data,
    providerPaths: data.providerPaths,
    ssh: { ...data.ssh, user: data.ssh.user, jump: data.ssh.jump, reach: data.ssh.reach },
    engine: { ...data.engine, version: data.engine.version, daemon: {} },
    limits: { ...data.limits, maxHourlyPrice: data.limits.maxHourlyPrice },
    firewall: data.firewall,
    machines: data.machines.map(({ host, ...machine }) => ({
      ...machine,
      size: machine.size,
      image: machine.image,
      ...(host ? { host: { ...host, privateAddress: host.privateAddress, user: host.user, port: host.port } } : {}),
    })),
  };
}
