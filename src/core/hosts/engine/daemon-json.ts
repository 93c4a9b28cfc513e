import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import type { EngineSpec } from "../../../config/types.ts";
import { BeltError } from "../../../util/errors.ts";
import { isAtLeast } from "../../plan/engine-versions.ts";
import { authorityFile, certificateFile, daemonJsonFile, keyFile, ownedFile } from "../steps/paths.ts";
import { decodedField, type Fields } from "../steps/script.ts";

/** Keys of daemon.json with their values. */
export type DaemonKeys = Readonly<Record<string, unknown>>;

const object = z.record(z.string(), z.unknown());

/** Parses daemon.json, or the list of our keys. Like dockerd, it accepts a byte order mark. @throws for anything but an object. */
export function parseKeys(text: string | undefined): DaemonKeys {
  const bare = (text ?? "").replace(/^\uFEFF/, "").trim();
  return bare === "" ? {} : object.parse(JSON.parse(bare));
}

/** The wanted file, and which of its keys are ours. */
export interface MergedDaemonJson {
  readonly merged: DaemonKeys;
  /** Keys that we set, so that a later run can remove them; never one that the machine already had with the same value. */
  readonly owned: DaemonKeys;
}

/** The option of a network that sets its MTU. */
export const mtuOption = "com.docker.network.driver.mtu";

/**
 * The keys for an engine of this version: https://docs.docker.com/reference/cli/dockerd/#daemon-configuration-file.
 *
 * @param fitted those that were chosen for its host.
 */
export function desiredKeys(spec: EngineSpec, engineVersion: string, fitted: DaemonKeys = {}): DaemonKeys {
  return {
    ...(spec.install === "never" ? {} : defaultsFor(spec, engineVersion)),
    ...fitted,
    ...spec.daemon,
    ...(spec.mirrors.length > 0 ? { "registry-mirrors": spec.mirrors } : {}),
    ...(spec.api === "off" ? {} : tlsKeys),
  };
}

/** What a swarm needs where the engine's own defaults do not fit. The user's keys win. */
function defaultsFor({ mtu }: EngineSpec, engineVersion: string): DaemonKeys {
  // Overlays assume 1500, and lose larger packets than the network carries: connections open, and then hang.
  const overlay = { [mtuOption]: String(mtu) };
  return {
    ...(isAtLeast(engineVersion, "29") ? { "firewall-backend": "iptables" } : {}),
    ...(mtu !== undefined && isAtLeast(engineVersion, "24") ? { "default-network-opts": { overlay } } : {}),
  };
}

const tlsKeys: DaemonKeys = {
  tlsverify: true,
  tlscacert: authorityFile,
  tlscert: certificateFile,
  tlskey: keyFile,
};

/**
 * Merges the desired keys into those of the machine. A key that we set before and that is no longer desired is removed, unless it
 * was changed since; every other key of the machine stays.
 */
export function mergeDaemonJson(current: DaemonKeys, owned: DaemonKeys, desired: DaemonKeys): MergedDaemonJson {
  const kept = Object.entries(current).filter(
    ([key, value]) => key in desired || !(key in owned) || !isDeepStrictEqual(value, owned[key]),
  );
  const ours = Object.entries(desired).filter(
    ([key, value]) => key in owned || !isDeepStrictEqual(current[key], value),
  );
  return { merged: { ...Object.fromEntries(kept), ...desired }, owned: Object.fromEntries(ours) };
}

/** A daemon.json that was saved before a rollout, the present one, and our keys of then and of now. */
export interface SavedKeys {
  readonly saved: DaemonKeys;
  readonly present: DaemonKeys;
  readonly ownedThen: DaemonKeys;
  readonly ownedNow: DaemonKeys;
}

/**
 * The keys to restore. A file that had been deleted or overwritten under the running engine gets our keys back. The data root stays
 * where it is: at a former one, the node would go back in time.
 */
export function keysToRestore({ saved, present, ownedThen, ownedNow }: SavedKeys): DaemonKeys {
  const former = { ...saved, ...(isLost(saved, ownedThen) && ownedThen) };
  const { "data-root": root } = { ...(isLost(present, ownedNow) && { ...former, ...ownedNow }), ...present };
  const { "data-root": _, ...others } = former;
  return { ...others, ...(root !== undefined && { "data-root": root }) };
}

function isLost(file: DaemonKeys, owned: DaemonKeys): boolean {
  return Object.keys(file).length === 0 || Object.keys(tlsKeys).some((key) => key in owned && !(key in file));
}

/** Our keys that an undo takes back, with their present values; `undefined` for those that were removed. */
export function keysSince({ ownedThen, ownedNow }: SavedKeys): DaemonKeys {
  const keys = Object.keys({ ...ownedThen, ...ownedNow }).filter(
    (key) => key !== "data-root" && !isDeepStrictEqual(ownedThen[key], ownedNow[key]),
  );
  return Object.fromEntries(keys.map((key) => [key, ownedNow[key]]));
}

/** A key that conflicts with beltkit's configuration. */
export interface KeyConflict {
  readonly key: string;
  /** A phrase that begins with the key, or with the block of the cluster file that sets it. */
  readonly problem: string;
  /** Whether the cluster file sets the key, not the machine's file. */
  readonly isOurs: boolean;
  /** Whether `engine.api: off` would resolve it. */
  readonly isOfApi: boolean;
}

/** The keys in the machine's file or in the cluster file that conflict with beltkit's configuration. */
export function conflictsIn(current: DaemonKeys, owned: DaemonKeys, spec: EngineSpec): readonly KeyConflict[] {
  const both = { ...current, ...spec.daemon };
  const hasApi = spec.api !== "off";
  const conflict = (key: string, problem: string, isOfApi = false): KeyConflict => {
    const isOurs = key in spec.daemon;
    return { key, problem, isOurs, isOfApi: isOfApi && !isOurs };
  };
  const ownTls = Object.keys(tlsKeys).filter((key) => isForeign(key, current, owned));
  return [
    ...(both["live-restore"] === true
      ? [conflict("live-restore", "live-restore is true, which swarm mode does not support")]
      : []),
    ...(both["firewall-backend"] === "nftables"
      ? [conflict("firewall-backend", "firewall-backend is nftables, which swarm mode does not support")]
      : []),
    ...["cluster-store", "cluster-advertise"]
      .filter((key) => both[key])
      .map((key) => conflict(key, `${key} is set, which swarm mode does not support`)),
    ...(spec.proxy && ("proxies" in spec.daemon || isTheirs("proxies", current, owned))
      ? [conflict("proxies", "proxies is set, which overrides engine.proxy")]
      : []),
    ...("hosts" in both && (hasApi || "hosts" in spec.daemon)
      ? [conflict("hosts", "hosts is set, which conflicts with -H fd:// in the packaged unit", true)]
      : []),
    ...Object.keys(tlsKeys)
      .filter((key) => key in spec.daemon)
      .map((key) => conflict(key, `engine.daemon sets ${key}, which engine.api controls`)),
    ...(hasApi ? ownTls.filter((key) => !(key in spec.daemon)) : []).map((key) =>
      conflict(
        key,
        `${key} is already set to ${JSON.stringify(current[key])}, but the engine's TLS endpoint needs another value`,
        true,
      ),
    ),
  ];
}

/** Whether a key is on the machine, and did not come from us or was changed since. */
export function isTheirs(key: string, current: DaemonKeys, owned: DaemonKeys): boolean {
  return key in current && !isDeepStrictEqual(current[key], owned[key]);
}

function isForeign(key: string, current: DaemonKeys, owned: DaemonKeys): boolean {
  return isTheirs(key, current, owned) && !isDeepStrictEqual(current[key], tlsKeys[key]);
}

/** The text of a file with these keys. */
export function jsonText(keys: DaemonKeys): string {
  return `${JSON.stringify(keys, undefined, 2)}\n`;
}

/** The keys that a script reported of a host's daemon.json, or of the list of ours. @throws BeltError `engine.unfit` */
export function reportedKeys(name: string, fields: Fields, key: "daemonJson" | "owned"): DaemonKeys {
  try {
    return parseKeys(decodedField(fields, key));
  } catch (cause) {
    const file = key === "owned" ? ownedFile : daemonJsonFile;
    throw new BeltError("engine.unfit", `${name}: ${file} is not a JSON object`, {
      hint: "correct the file, or remove it",
      cause,
    });
  }
}
