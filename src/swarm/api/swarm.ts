import { z } from "zod";
import { sharedRead } from "../../util/async/concurrency.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { Secret } from "../../util/secret.ts";
import { despiteConflicts } from "../conflict.ts";
import type { EngineSwarm, InitRequest, JoinRequest, LiveChange, ManagerAddresses, SwarmObject } from "../engine.ts";
import { defaultDataPathPort } from "../ports.ts";
import type { EngineCalls, Requests } from "./calls.ts";
import { isEncrypted, labels, tlsInfo } from "./values.ts";

/** The swarm as a whole, and this engine's membership in it. */
export function swarmOf(calls: EngineCalls): EngineSwarm {
  const readSpec = (signal: AbortSignal) => calls.get("/swarm", swarmSpecSchema, signal);
  /** The whole spec of the last inspection, which a change of labels sends back. */
  let inspected: z.infer<typeof swarmSpecSchema> | undefined;
  const inspection = z.preprocess((raw) => {
    inspected = swarmSpecSchema.safeParse(raw).data;
    return raw;
  }, swarmSchema);
  const update = updateSwarm.bind(undefined, calls);
  return {
    init: async (request, signal) => await calls.create("/swarm/init", initBody(request), nodeIdSchema, signal),
    startAlone: async ({ autolock, ...addresses }, signal) => {
      const Spec = withLive({}, { autolock }); // the engine turns it off if it is absent
      await calls.create(
        "/swarm/init",
        { ...addressBody(addresses), ForceNewCluster: true, Spec },
        nodeIdSchema,
        signal,
      );
    },
    join: async (request, signal) => await calls.post("/swarm/join", joinBody(request), signal),
    leave: async (force, signal) => {
      try {
        await calls.post(`/swarm/leave?force=${force}`, undefined, signal);
      } catch (error) {
        if (!isBeltError(error, "swarm.not-in")) throw error;
      }
    },
    isActiveManager: async (signal) => (await calls.pingHeader("swarm", signal)) === "active/manager",
    inspect: sharedRead((signal) => calls.get("/swarm", inspection, signal)),
    setLabels: async (desired, version, signal) => {
      const swarm = inspected?.Version.Index === version ? inspected : await readSpec(signal);
      // The engine also compares the version; this check prevents sending a spec that was read later with an older version.
      if (swarm.Version.Index !== version)
        throw new BeltError("engine.conflict", `${calls.name}: the swarm's cluster object was changed in the meantime`);
      await calls.post(`/swarm/update?version=${version}`, { ...swarm.Spec, Labels: desired }, signal);
    },
    configure: (change, signal) => update("", (spec) => withLive(spec, change), signal),
    rotateTokens: (signal) => update("&rotateWorkerToken=true&rotateManagerToken=true", (spec) => spec, signal),
    ...listsOf(calls),
    unlockKey: async (signal) => {
      const { UnlockKey } = await calls.get("/swarm/unlockkey", unlockKeySchema, signal);
      return UnlockKey ? new Secret(UnlockKey) : undefined;
    },
    rotateUnlockKey: (signal) => update("&rotateManagerUnlockKey=true", (spec) => spec, signal),
    unlock: async (key, signal) => await calls.post("/swarm/unlock", { UnlockKey: key.reveal() }, signal),
  };
}

/** Changes the swarm's spec. The lock in the swarm is renewed there at any time, which counts as a change, too. */
export async function updateSwarm(
  calls: Requests,
  query: string,
  change: (spec: Readonly<Record<string, unknown>>) => object,
  signal: AbortSignal,
): Promise<void> {
  await despiteConflicts(async () => {
    const { Version, Spec } = await calls.get("/swarm", swarmSpecSchema, signal);
    await calls.post(`/swarm/update?version=${Version.Index}${query}`, change(Spec), signal);
  });
}

function listsOf(calls: EngineCalls): Pick<EngineSwarm, "stored" | "encryptedNetworks" | "networks"> {
  return {
    stored: async (signal) => {
      const [secrets, configs] = await Promise.all([
        calls.list("/secrets", storedSchema, signal),
        calls.list("/configs", storedSchema, signal),
      ]);
      return [
        ...secrets.map((one) => ({ kind: "secret", ...one }) as const),
        ...configs.map((one) => ({ kind: "config", ...one }) as const),
      ];
    },
    encryptedNetworks: async (signal) => {
      const networks = await calls.list("/networks", networkSchema, signal);
      return networks.flatMap(({ Name, Options }) => (isEncrypted(Options) ? [Name] : []));
    },
    networks: async (signal) =>
      (
        await calls.list(`/networks?filters=${encodeURIComponent('{"scope":["swarm"]}')}`, ownNetworkSchema, signal)
      ).flat(),
  };
}

/** An item of `GET /secrets` or `GET /configs`. */
const networkSchema = z.object({ Name: z.string(), Options: z.record(z.string(), z.string()).nullish() });

const storedSchema = z
  .object({ ID: z.string(), Spec: z.object({ Name: z.string() }) })
  .transform(({ ID, Spec }) => ({ id: ID, name: Spec.Name }));

/** An item of `GET /networks`. One with `Containers` is only what this engine has kept of a network that the swarm has removed. */
const ownNetworkSchema = z
  .object({ Id: z.string(), Name: z.string(), Containers: z.object({}).nullish() })
  .transform(({ Id, Name, Containers }) => (Containers ? [] : [{ id: Id, name: Name }]));

const nanosecondsPerHour = 3_600_000_000_000;

/**
 * The body of `POST /swarm/init`.
 *
 * @throws BeltError `spec.invalid` for address pools that one swarm cannot combine.
 */
function initBody(request: InitRequest): object {
  return {
    ...addressBody(request),
    ...poolsBody(request.addressPools),
    // Set twice: the first for this manager's own Raft log from its first entry, the second for managers that join later.
    AutoLockManagers: request.autolock ?? false,
    ...(request.dataPathPort === undefined ? {} : { DataPathPort: request.dataPathPort }),
    Spec: withLive({ Labels: request.labels }, request),
  };
}

/** A swarm's spec with these settings changed; other keys beside them stay. */
function withLive(spec: Readonly<Record<string, unknown>>, change: LiveChange): object {
  const { certExpiryHours, taskHistory, snapshotInterval, autolock } = change;
  const part = (key: string, value: object): object => ({ [key]: { ...Object(spec[key]), ...value } });
  return {
    ...spec,
    ...(certExpiryHours === undefined
      ? {}
      : part("CAConfig", { NodeCertExpiry: certExpiryHours * nanosecondsPerHour })),
    ...(taskHistory === undefined ? {} : part("Orchestration", { TaskHistoryRetentionLimit: taskHistory })),
    ...(snapshotInterval === undefined ? {} : part("Raft", { SnapshotInterval: snapshotInterval })),
    ...(autolock === undefined ? {} : part("EncryptionConfig", { AutoLockManagers: autolock })),
  };
}

/** The body of `POST /swarm/join`: the only place where a token is revealed. */
function joinBody(request: JoinRequest): object {
  return {
    ...addressBody(request),
    RemoteAddrs: request.managers,
    JoinToken: request.token.reveal(),
    ...(request.availability === undefined ? {} : { Availability: request.availability }),
  };
}

function addressBody({ listenAddress, advertiseAddress, dataPathAddress }: ManagerAddresses): object {
  return { ListenAddr: listenAddress, AdvertiseAddr: advertiseAddress, DataPathAddr: dataPathAddress };
}

function poolsBody(pools: InitRequest["addressPools"]): object {
  const size = pools[0]?.size;
  if (size === undefined) return {};
  if (pools.some((pool) => pool.size !== size))
    throw new BeltError("spec.invalid", "the swarm's address pools have different sizes, but a swarm allows only one", {
      hint: "Give every pool in swarm.addressPools the same size.",
    });
  return { DefaultAddrPool: pools.map((pool) => pool.base), SubnetSize: size };
}

const specSchema = z.object({
  Labels: labels,
  EncryptionConfig: z.object({ AutoLockManagers: z.boolean().nullish() }).nullish(),
  CAConfig: z
    .object({
      NodeCertExpiry: z.number().nullish(),
      ExternalCAs: z.array(z.object({ URL: z.string() })).nullish(),
    })
    .nullish(),
  Orchestration: z.object({ TaskHistoryRetentionLimit: z.number().nullish() }).nullish(),
  Raft: z.object({ SnapshotInterval: z.number().nullish() }).nullish(),
});

/** `GET /swarm`. */
const swarmSchema = z
  .object({
    ID: z.string(),
    Version: z.object({ Index: z.number() }),
    CreatedAt: z.string().nullish(),
    UpdatedAt: z.string().nullish(),
    Spec: specSchema,
    DataPathPort: z.number().nullish(),
    DefaultAddrPool: z.array(z.string()).nullish(),
    SubnetSize: z.number().nullish(),
    RootRotationInProgress: z.boolean().nullish(),
    TLSInfo: tlsInfo,
    JoinTokens: z.object({ Worker: z.string(), Manager: z.string() }),
  })
  .transform(
    (raw): SwarmObject => ({
      id: raw.ID,
      version: raw.Version.Index,
      updatedMs: raw.UpdatedAt ? Date.parse(raw.UpdatedAt) : undefined,
      ...(raw.CreatedAt && { createdMs: Date.parse(raw.CreatedAt) }),
      ...(raw.TLSInfo?.TrustRoot && { root: raw.TLSInfo.TrustRoot }),
      labels: raw.Spec.Labels,
      ...(raw.RootRotationInProgress && { comingIssuer: raw.TLSInfo?.CertIssuerPublicKey ?? "" }),
      workerToken: new Secret(raw.JoinTokens.Worker),
      managerToken: new Secret(raw.JoinTokens.Manager),
      settings: {
        // Empty values stand for the engine's own defaults.
        dataPathPort: raw.DataPathPort || defaultDataPathPort,
        addressPools: raw.DefaultAddrPool ?? ["10.0.0.0/8"],
        subnetSize: raw.SubnetSize || 24,
        autolock: raw.Spec.EncryptionConfig?.AutoLockManagers ?? false,
        certExpiryHours: (raw.Spec.CAConfig?.NodeCertExpiry ?? 2160 * nanosecondsPerHour) / nanosecondsPerHour,
        externalCas: (raw.Spec.CAConfig?.ExternalCAs ?? []).map(({ URL }) => URL),
        taskHistory: raw.Spec.Orchestration?.TaskHistoryRetentionLimit ?? 5,
        snapshotInterval: raw.Spec.Raft?.SnapshotInterval ?? 10_000,
      },
    }),
  );

/** `GET /swarm` again, with the whole spec unchanged, because an update must send all of it back. */
const swarmSpecSchema = z.object({
  Version: z.object({ Index: z.number() }),
  Spec: z.record(z.string(), z.unknown()),
});

/** `GET /swarm/unlockkey`. */
const unlockKeySchema = z.object({ UnlockKey: z.string().nullish() });

/** `POST /swarm/init`: the new node's id. */
const nodeIdSchema = z.string().min(1);
