import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import type { ManagerAddresses } from "../../../swarm/engine.ts";
import { hostAndPort, hostIn, managementPort } from "../../../swarm/ports.ts";
import { assertNever, BeltError } from "../../../util/errors.ts";
import { parseJson } from "../../../util/text/json.ts";
import type { HostFacts, SwarmAddressFile } from "../inspect/facts.ts";
import { daemonJsonFile } from "../steps/paths.ts";
import { proxyDropIn, proxyVariables } from "../steps/proxy.ts";
import { decodedField, type Fields, field } from "../steps/script.ts";
import type { InspectContext } from "../steps/step.ts";
import {
  conflictsIn,
  type DaemonKeys,
  desiredKeys,
  jsonText,
  type KeyConflict,
  mergeDaemonJson,
  parseKeys,
  reportedKeys,
} from "./daemon-json.ts";
import { type EngineFit, type Fitted, fittedKeys, keptFit } from "./engine-fit.ts";
import { type Application, type FileChange, socketDropIn } from "./engine-unit.ts";

/** The part of a step's context that determines the configuration. */
export type Configured = Fitted & Pick<InspectContext, "swarmAddresses">;

/**
 * Compares the machine's configuration with the expected one: returns what to change, or `undefined` if nothing.
 *
 * @throws BeltError `engine.unfit` for units or keys that conflict with it, by name.
 */
export function applicationFor(
  context: Configured,
  fields: Fields,
  fit: EngineFit | undefined,
): Application | undefined {
  const { engineSpec, facts } = context;
  // Without an engine, its packages will bring the units; masked ones were refused before.
  if (facts.engineVersion !== undefined && facts.maskedUnits.length === 0) requireUnits(context, fields);
  const current = reportedKeys(context.machine.name, fields, "daemonJson");
  const owned = reportedKeys(context.machine.name, fields, "owned");
  requireNoConflict(context, current, owned);
  const fitted = fit && fittedKeys(context, fields, fit);
  const next = mergeDaemonJson(current, owned, desiredKeys(engineSpec, facts.engineVersion ?? "", fitted));
  const dropIn = dropInFor(context, fields);
  const proxy = proxyChange(context, fields);
  const changesKeys = !isDeepStrictEqual(next.merged, current);
  const changesOwned = !isDeepStrictEqual(next.owned, owned);
  const { formerAddress } = context.machine.given ?? {};
  const { swarmAddresses } = context;
  const place = formerAddress && swarmAddresses ? readdressed(facts, formerAddress, swarmAddresses) : undefined;
  const restart =
    place !== undefined ||
    changesKeys ||
    [dropIn, proxy].some(({ kind }) => kind !== "keep") ||
    field(fields, "applied") === "no";
  const isUnguarded = dropIn.kind === "keep" && field(fields, "unguarded") === "yes";
  if (!restart && !changesOwned && !isUnguarded && isUp(context, fields)) return undefined;
  return {
    daemonJson: changesKeys ? jsonText(next.merged) : undefined,
    owned: changesOwned ? jsonText(next.owned) : undefined,
    fit: fit && !keptFit(fields) ? jsonText(fit) : undefined,
    dropIn,
    isUnguarded,
    proxy,
    place,
    restart,
    hasSocket: field(fields, "socket.LoadState") === "loaded",
  };
}

/** The keys of daemon.json as they are, and as an application leaves them. */
export function keysAround(
  context: Configured,
  fields: Fields,
  { daemonJson }: Application,
): { readonly current: DaemonKeys; readonly merged: DaemonKeys } {
  const current = reportedKeys(context.machine.name, fields, "daemonJson");
  return { current, merged: daemonJson === undefined ? current : parseKeys(daemonJson) };
}

/** The listen address of an engine that only the machine itself may reach. */
export const loopbackAddress = "127.0.0.1";

/** Where the TLS endpoint listens; `undefined` if it is off. A machine without a private address uses its public one. */
export function tlsAddress({ machine, engineSpec }: Pick<Configured, "machine" | "engineSpec">): string | undefined {
  switch (engineSpec.api) {
    case "off":
      return undefined;
    case "loopback":
      return loopbackAddress;
    case "operators":
      return "0.0.0.0"; // the firewall limits the sources; cloud machines often do not have their public address on an interface
    case "members":
      return machine.privateAddress ?? machine.publicAddress ?? loopbackAddress;
    default:
      return assertNever(engineSpec.api);
  }
}

function dropInFor(context: Configured, fields: Fields): FileChange {
  const present = decodedField(fields, "dropIn");
  const address = tlsAddress(context);
  if (address === undefined) {
    return present === undefined && field(fields, "key") !== "yes" ? { kind: "keep" } : { kind: "remove" };
  }
  const text = socketDropIn(address);
  return present === text ? { kind: "keep" } : { kind: "write", text };
}

function proxyChange({ engineSpec }: Configured, fields: Fields): FileChange {
  const [text, present, dropIn] = [
    proxyVariables(engineSpec),
    decodedField(fields, "proxy"),
    decodedField(fields, "proxyDropIn"),
  ];
  if (text === undefined) return { kind: present === undefined && dropIn === undefined ? "keep" : "remove" };
  return present === text && dropIn === proxyDropIn ? { kind: "keep" } : { kind: "write", text };
}

/** An engine that is still starting, as after a boot, counts as up. One that runs without its containerd starts no container. */
function isUp(context: Configured, fields: Fields): boolean {
  if (field(fields, "containerd") === "off" && field(fields, "service.ActiveState") === "active") return false;
  const units = context.engineSpec.api === "off" ? ["service"] : ["service", "socket"];
  return units.every(
    (unit) =>
      /^(active|activating|reloading)$/.test(field(fields, `${unit}.ActiveState`)) &&
      field(fields, `${unit}.UnitFileState`) !== "disabled",
  );
}

function requireUnits({ machine, engineSpec, facts }: Configured, fields: Fields): void {
  if (field(fields, "service.LoadState") !== "loaded") {
    throw new BeltError("engine.unfit", `${machine.name} has no unit docker.service that systemd can start`, {
      hint: "install Docker Engine from Docker's or the distribution's package",
    });
  }
  if (engineSpec.api === "off") return;
  const why = 'or set "engine.api: off": the TLS endpoint needs docker.socket';
  if (field(fields, "socket.LoadState") !== "loaded") {
    throw new BeltError("engine.unfit", `${machine.name} has no unit docker.socket`, { hint: `install it, ${why}` });
  }
  if (field(fields, "activated") !== "yes") {
    const place = facts.engineFlags.find(({ name }) => name === "host")?.place;
    throw new BeltError(
      "engine.unfit",
      `${machine.name}: docker.service does not get its sockets from systemd (-H fd://)${place === undefined ? "" : `, but from the option at ${place}`}`,
      { hint: `put -H fd:// back into its ExecStart, ${why}` },
    );
  }
}

function requireNoConflict({ machine, engineSpec }: Configured, current: DaemonKeys, owned: DaemonKeys): void {
  const conflicts = conflictsIn(current, owned, engineSpec);
  if (conflicts.length === 0) return;
  const problems = conflicts.map(({ problem }) => problem).join("; ");
  throw new BeltError("engine.unfit", `${machine.name}: daemon.json: ${problems}`, { hint: conflictHint(conflicts) });
}

function conflictHint(conflicts: readonly KeyConflict[]): string {
  const places = Map.groupBy(conflicts, ({ isOurs }) => (isOurs ? "engine.daemon" : `${daemonJsonFile} on that host`));
  const removals = [...places].map(([place, some]) => `${some.map(({ key }) => key).join(", ")} from ${place}`);
  const other = conflicts.every(({ isOfApi }) => isOfApi) ? ', or set "engine.api: off"' : "";
  return `remove ${removals.join(", and ")}${other}`;
}

/** The addresses in the file from which an engine knows its place in the swarm; it reads them when it starts. */
const schema = z.looseObject({
  LocalAddr: z.string().default(""),
  ListenAddr: z.string().default(""),
  AdvertiseAddr: z.string().default(""),
  DataPathAddr: z.string().default(""),
});

/** The addresses with which an engine is in its swarm; `undefined` if it is in none, or its file is damaged. */
export function swarmAddressesIn({ swarmAddressFile }: HostFacts): z.infer<typeof schema> | undefined {
  return swarmAddressFile && schema.safeParse(parseJson(swarmAddressFile.text)).data;
}

/**
 * The file of an engine whose host moved since it joined, with the present addresses; `undefined` if it does not name the former one.
 * Other addresses that the host lacks stay: behind NAT, nodes may be known at them. With the former one, the node counts as ready, but
 * no overlay network reaches it, and tasks in one fail to start.
 *
 * @param present the addresses with which it would join now.
 * @throws what `present` throws.
 */
export function readdressed(
  facts: HostFacts,
  former: string,
  present: (facts: HostFacts) => ManagerAddresses,
): SwarmAddressFile | undefined {
  const { swarmAddressFile } = facts;
  const known = swarmAddressesIn(facts);
  if (!swarmAddressFile || !known) return undefined;
  const { LocalAddr, ListenAddr, AdvertiseAddr, DataPathAddr } = known;
  if (![LocalAddr, DataPathAddr, hostIn(ListenAddr), hostIn(AdvertiseAddr)].includes(former)) return undefined;
  const { advertiseAddress, dataPathAddress, listenAddress } = present(facts);
  const next = {
    ...known,
    ...(LocalAddr === former && { LocalAddr: advertiseAddress }),
    ...(hostIn(ListenAddr) === former && { ListenAddr: listenAddress }),
    ...(hostIn(AdvertiseAddr) === former && { AdvertiseAddr: hostAndPort(advertiseAddress, managementPort) }),
    ...(DataPathAddr === former && { DataPathAddr: dataPathAddress }),
  };
  return { file: swarmAddressFile.file, text: JSON.stringify(next) };
}
