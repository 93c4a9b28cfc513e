import { z } from "zod";
import { BeltError } from "../../../util/errors.ts";
import { parseJson } from "../../../util/text/json.ts";
import {
  asAddressPools,
  type Destination,
  freeBridgePools,
  isFree,
  takenBridgePools,
  usualBridgePools,
} from "../../plan/bridge-pools.ts";
import { isAtLeast } from "../../plan/engine-versions.ts";
import type { HostFacts } from "../inspect/facts.ts";
import { daemonJsonFile } from "../steps/paths.ts";
import { decodedField, type Fields } from "../steps/script.ts";
import type { InspectContext } from "../steps/step.ts";
import { type DaemonKeys, isTheirs, mtuOption, reportedKeys } from "./daemon-json.ts";

/** The MTU that engines assume, in bytes. A larger one is not used: it rarely holds beyond the host's own network. */
export const usualMtu = 1500;

/** The first engine with `default-network-opts`. */
export const firstWithNetworkDefaults = "24";

const schema = z.object({
  /** Of the link that carries overlay traffic, in bytes. */
  mtu: z.number(),
  /** The same, or that of the default route if it is smaller. */
  bridgeMtu: z.number(),
  /** The networks of bridges; absent if the engine's own are free, or the user has set some. */
  pools: z.array(z.string()).optional(),
  rotatesLogs: z.boolean(),
});

/**
 * How an engine was fitted to its host. That is decided once, when it is first configured, and kept on the host: so it does not depend
 * on who connects later, and engines from before there was such a thing are left alone.
 */
export type EngineFit = Readonly<z.infer<typeof schema>>;

/** The part of a step's context that determines a fit. */
export type Fitted = Pick<InspectContext, "machine" | "engineSpec" | "facts" | "surroundings">;

/** The fit that a host has on record. */
export function keptFit(fields: Fields): EngineFit | undefined {
  return schema.safeParse(parseJson(decodedField(fields, "fit") ?? "null")).data;
}

/** Whether an engine is yet to be fitted: beltkit has never configured it, and it is in no swarm. */
export function isUnconfigured(facts: HostFacts, fields: Fields): boolean {
  return !facts.swarmState && !["fit", "owned", "configured"].some((key) => fields.has(key));
}

/** Everything that a host must reach. */
export function destinationsOf({ facts, surroundings }: Fitted): readonly Destination[] {
  return [...(facts.network?.destinations ?? []), ...(surroundings?.destinations ?? [])];
}

/** The MTUs that a host's links have now. What its provider states counts too: a link may claim more than its network carries. */
export function mtusOf({ machine, engineSpec, facts, surroundings }: Fitted): Pick<EngineFit, "mtu" | "bridgeMtu"> {
  const { privateAddress, publicAddress } = machine;
  const path = surroundings?.dataPath ?? "private";
  const address = path === "private" ? (privateAddress ?? publicAddress) : path === "public" && publicAddress;
  const link = facts.addresses.find((one) => one.address === address)?.interface ?? path;
  const of = (name = ""): number => facts.network?.mtus.get(name) ?? usualMtu;
  const mtu = Math.min(of(link), engineSpec.mtu ?? usualMtu, usualMtu);
  return { mtu, bridgeMtu: Math.min(mtu, of(facts.network?.uplink)) };
}

/**
 * Fits an engine to its host as that is now.
 *
 * @throws BeltError `engine.unfit` if no network is free for bridges.
 */
export function newFit(context: Fitted, fields: Fields, rotatesLogs: boolean): EngineFit {
  const destinations = destinationsOf(context);
  const fit = { ...mtusOf(context), rotatesLogs };
  const isSettled = setByUser(context, fields)("default-address-pools");
  if (isSettled || usualBridgePools.every((pool) => isFree(pool, destinations))) return fit;
  const pools = freeBridgePools(destinations);
  if (pools.length > 0) return { ...fit, pools: [...pools] };
  throw new BeltError(
    "engine.unfit",
    `${context.machine.name}: no subnet is free for Docker's bridge networks: every default range overlaps a network that the host must reach`,
    {
      hint: "set default-address-pools in engine.daemon to a range that your network does not use",
    },
  );
}

/** The keys of daemon.json for a fit, except those that the user has set. */
export function fittedKeys(
  context: Fitted,
  fields: Fields,
  { mtu, bridgeMtu, pools, rotatesLogs }: EngineFit,
): DaemonKeys {
  const { engineSpec, facts, machine } = context;
  const driver =
    engineSpec.daemon["log-driver"] ??
    usersKeys(machine.name, fields)["log-driver"] ??
    facts.engineFlags.findLast(({ name }) => name === "log-driver")?.value;
  // The overlay driver takes the link's MTU, and subtracts its own headers.
  const options = { overlay: { [mtuOption]: String(mtu) }, bridge: { [mtuOption]: String(bridgeMtu) } };
  const isNarrow = bridgeMtu < usualMtu;
  const keys = {
    ...(pools && { "default-address-pools": asAddressPools(pools) }),
    ...(isNarrow && { mtu: bridgeMtu }),
    ...(isNarrow &&
      isAtLeast(facts.engineVersion ?? "", firstWithNetworkDefaults) && { "default-network-opts": options }),
    ...(rotatesLogs && (driver ?? "json-file") === "json-file" && { "log-opts": logRotation }),
  };
  const isSet = setByUser(context, fields);
  return Object.fromEntries(Object.entries(keys).filter(([key]) => !isSet(key)));
}

/** At most 100 MB for each container, as with Docker's `local` driver. */
export const logRotation = { "max-size": "20m", "max-file": "5" };

/** Tells whether a key is set by the cluster file, by the host's own daemon.json or by an option of its unit. */
export function setByUser({ machine, engineSpec, facts }: Fitted, fields: Fields): (key: string) => boolean {
  const keys = { ...usersKeys(machine.name, fields), ...engineSpec.daemon };
  return (key) => key in keys || facts.engineFlags.some(({ name }) => key === name || key === `${name}s`);
}

function usersKeys(name: string, fields: Fields): DaemonKeys {
  const [current, owned] = [reportedKeys(name, fields, "daemonJson"), reportedKeys(name, fields, "owned")];
  return Object.fromEntries(Object.entries(current).filter(([key]) => isTheirs(key, current, owned)));
}

/**
 * Refuses the user's own networks for bridges if they would cut the host off. Those that a configured engine has already stay.
 *
 * @throws BeltError `engine.unfit`
 */
export function requireFreeBridges(context: Fitted, fields: Fields): void {
  const { machine, engineSpec, facts } = context;
  const current = reportedKeys(machine.name, fields, "daemonJson");
  const isFirst = isUnconfigured(facts, fields);
  const ofFile = Object.entries(engineSpec.daemon).filter(
    ([key, value]) => isFirst || JSON.stringify(value) !== JSON.stringify(current[key]),
  );
  const ofHost = Object.entries(current).filter(([key]) => isFirst && !(key in engineSpec.daemon));
  for (const [place, keys] of [
    ["engine.daemon", ofFile],
    [daemonJsonFile, ofHost],
  ] as const) {
    const where = { place: `${machine.name}: ${place}`, code: "engine.unfit" } as const;
    const refusal = takenBridgePools(Object.fromEntries(keys), destinationsOf(context), where);
    if (refusal) throw refusal;
  }
}
