import { createHmac, hkdfSync } from "node:crypto";
import type { HostSpec } from "../../config/schema/host-settings.ts";
import type { EngineSpec } from "../../config/types.ts";
import type { FirewallSpec } from "../../providers/firewall-spec.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SettingsPart } from "../observe/observed.ts";
import { tlsAddress } from "./engine/configuration.ts";
import { desiredKeys } from "./engine/daemon-json.ts";
import { firewallRules } from "./firewall/rules.ts";
import { subjectOf } from "./steps/certificates.ts";
import { proxyVariables } from "./steps/proxy.ts";
import { loginsIn } from "./steps/registry-logins.ts";

/** A part with a digest: nodes report the engine's version themselves, and hosts their addresses. */
type DigestedPart = Exclude<SettingsPart, "version" | "address" | "engine">;

/**
 * The settings that `up` maintains on a machine, each with its own digest. The engine reads all but the last three when it starts.
 */
const parts: readonly DigestedPart[] = ["daemon", "api", "certificates", "proxy", "firewall", "host", "registries"];

/** The parts that a cluster may lack: their fields are then missing from the label, as from those of earlier versions. */
const optionalParts: ReadonlySet<DigestedPart> = new Set(["proxy", "host", "registries"]);

/** The inputs to one machine's settings that are known without connecting to it. */
export interface SettingsBasis {
  readonly machine: Machine;
  readonly engineSpec: EngineSpec;
  readonly engineVersion: string;
  /** The cluster's certificate authority. */
  readonly authorityPem: string;
  /** The firewall of the cluster file; absent if it has none, or if beltkit does not manage one on the machine. */
  readonly firewall: FirewallSpec | undefined;
  /** `host` of the cluster file. */
  readonly host?: HostSpec | undefined;
  /** The day from which the machine's certificate is replaced, as `2028-11-16`, if it was just read or issued. */
  readonly certificateRenewal?: string | undefined;
  /** The MTU for which its engine was fitted, if that was just read. */
  readonly fittedMtu?: number | undefined;
  /** Whether it may listen on an address that comes late, if that was just read. */
  readonly bindsEarly?: boolean | undefined;
}

/**
 * The key of a cluster's digests, derived from its first private SSH key: all operators of the cluster have it, exported clusters
 * include it, and it cannot be guessed. Without it, nobody can test a digest for a credential in `engine.daemon`.
 */
export function settingsKey(privateKey: string, clusterId: string): Uint8Array {
  return new Uint8Array(hkdfSync("sha256", privateKey.trim(), clusterId, "beltkit belt.settings", 32));
}

/**
 * The label's value for a machine that has these settings: `key:… daemon:… api:… …`, all of them keyed digests, then `renewal:…`,
 * a day, `mtu:…` if its engine was fitted, and `bind:early` if it may listen on an address that comes late.
 */
export function settingsDigest(key: Uint8Array, basis: SettingsBasis): string {
  const texts = textsOf(basis);
  const renewal = basis.certificateRenewal === undefined ? [] : [`renewal:${basis.certificateRenewal}`];
  const present = parts.filter((part) => texts[part] !== "" || !optionalParts.has(part));
  const digests = present.map((part) => `${part}:${mac(key, part, texts[part])}`);
  const mtu = basis.fittedMtu === undefined ? [] : [`mtu:${basis.fittedMtu}`];
  return [
    `key:${mac(key, "key", "")}`,
    ...digests,
    ...renewal,
    ...mtu,
    ...(basis.bindsEarly ? ["bind:early"] : []),
  ].join(" ");
}

/** Whether a node may listen on an address that comes late, by its label. */
export function bindsEarlyBy(label: string | undefined): boolean {
  return fieldsOf(label ?? "").has("bind");
}

/** The MTU for which a node's engine was fitted, by its label; `undefined` if it was not. */
export function fittedMtuIn(label: string | undefined): number | undefined {
  return Number(fieldsOf(label ?? "").get("mtu")) || undefined;
}

/**
 * The parts in which two labels differ. A part that is unknown does not differ: if a label was written with another key, or by a
 * version without that part. Certificates also differ once their renewal is due.
 *
 * @param today as `2026-11-16`, in UTC.
 */
export function differingParts(label: string, desired: string, today: string): readonly SettingsPart[] {
  const [had, has] = [fieldsOf(label), fieldsOf(desired)];
  if (had.get("key") !== has.get("key")) return [];
  const isDue = today >= (had.get("renewal") ?? "never");
  return parts.filter(
    (part) =>
      (had.has(part) || optionalParts.has(part)) &&
      (had.get(part) !== has.get(part) || (part === "certificates" && isDue)),
  );
}

/** A label with the certificates of another one; the rest of the machine's settings stays as it was. */
export function withCertificates(label: string, { from }: { readonly from: string }): string {
  return withFields(label, from, ["certificates", "renewal"]);
}

/** A label with these fields of another one. */
export function withFields(label: string, from: string, fields: readonly string[]): string {
  const [had, has] = [fieldsOf(label), fieldsOf(from)];
  if (had.get("key") !== has.get("key")) return label;
  const taken = [...has].filter(([part]) => fields.includes(part));
  return [...new Map([...had, ...taken])].map((field) => field.join(":")).join(" ");
}

/** A label without one field, which is then unknown. */
export function withoutField(label: string, name: string): string {
  return label
    .split(" ")
    .filter((field) => !field.startsWith(`${name}:`))
    .join(" ");
}

function textsOf(basis: SettingsBasis): Readonly<Record<DigestedPart, string>> {
  const { machine, engineSpec, engineVersion, authorityPem, firewall, host } = basis;
  const address = tlsAddress(basis);
  return {
    daemon: canonical(desiredKeys(engineSpec, engineVersion)),
    api: address ?? "",
    certificates: address === undefined ? "" : canonical([authorityPem.trim(), subjectOf(basis)]),
    firewall: firewall ? firewallText(firewall, machine.group) : "",
    host: host ? hostText(host) : "",
    proxy: proxyVariables(engineSpec) ?? "",
    registries: engineSpec.registries ? canonical(loginsIn(engineSpec)) : "",
  };
}

/** Without files and hooks as before there were any, so that older labels still match. */
function hostText({ files, hooks, ...host }: HostSpec): string {
  const contents = files.map(({ content, ...file }) => ({ ...file, content: content.reveal() }));
  const scripts = Object.entries(hooks).map(([name, text]) => [name, text.reveal()]);
  return canonical({
    ...host,
    ...(contents.length > 0 && { files: contents }),
    ...(scripts.length > 0 && { hooks: Object.fromEntries(scripts) }),
  });
}

/** The rules without values that only the host knows, and without the members: the plan shows their changes separately. */
function firewallText(firewall: FirewallSpec, group: string): string {
  return firewallRules({ firewall, group, sshPort: 22, members: [], outsideBridges: [] });
}

/** JSON text that does not depend on the order of keys. */
function canonical(value: unknown): string {
  return JSON.stringify(value, (_key, inner: unknown) =>
    typeof inner === "object" && inner !== null && !Array.isArray(inner)
      ? Object.fromEntries(Object.entries(inner).sort(([left], [right]) => (left < right ? -1 : 1)))
      : inner,
  );
}

function mac(key: Uint8Array, part: string, text: string): string {
  return createHmac("sha256", key).update(`${part}\0${text}`).digest("hex").slice(0, 16);
}

function fieldsOf(label: string): ReadonlyMap<string, string> {
  return new Map(
    label.split(" ").map((field) => {
      const colon = field.indexOf(":");
      return [field.slice(0, colon), field.slice(colon + 1)] as const;
    }),
  );
}
