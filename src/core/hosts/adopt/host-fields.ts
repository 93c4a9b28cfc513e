import { BlockList, isIP } from "node:net";
import { userName } from "../../../config/schema/schema-parts.ts";
import { parseJson } from "../../../util/text/json.ts";
import type { ListedHost } from "./host-arguments.ts";
import { isAddressName, isPrivateName, kindIn, roleIn, wordsIn } from "./host-names.ts";
import { labelFrom } from "./hosts-file.ts";

/** A host in a document, as far as its own fields say. */
export interface FoundHost extends Omit<ListedHost, "role"> {
  /** The document's own word for its role. */
  readonly purpose?: string | undefined;
  /** Whether a field such as `manager=true` marks it as a manager: the hosts without a role are then workers. */
  readonly isMarked?: boolean | undefined;
  /** The file of the key that opens it. */
  readonly keyFile?: string | undefined;
}

/** What the fields of an object say. */
export interface ReadFields {
  /** Absent if there is no address. */
  readonly host: FoundHost | undefined;
  readonly name: string | undefined;
  readonly purpose: string | undefined;
  /** What is wrong with an address, the port or the user. */
  readonly fault: string | undefined;
  /** The keys of the fields that have a value which is not used. */
  readonly unused: readonly string[];
}

interface Field {
  /** The key as it is written. */
  readonly key: string;
  /** Its words in lower case, without those of holders. */
  readonly name: string;
  readonly value: unknown;
  /** Empty for lists and maps. */
  readonly text: string;
}

/** What tools and people call the fields of a host. */
const meanings = {
  name: /^(?:(?:machine|host|server|node|vm|instance) ?name|name|server|machine|node|vm)$/,
  user: /^(?:(?:login |remote |admin )?user(?: ?name)?|login(?: name)?)$/,
  port: /^port(?: number)?$/,
  keyFile: /^(?:key path|key file|private key file|identity file)$/,
  role: /^(?:(?:docker |swarm |node |cluster |server )*roles?|group)$/,
  type: /^(?:(?:docker |swarm |node )*type|function|purpose)$/,
  mark: /^(?:is |docker |swarm )*(?:manager|master|leader|worker)(?: node)?$/,
  labels: /^(?:docker |swarm |node )*labels$/,
} as const;

/** What a column or variable of this name says of a host, if anything. */
export function meaningOf(key: string): keyof typeof meanings | "address" | undefined {
  const name = nameOf(key);
  if (isAddressField(name)) return "address";
  const all = ["name", "user", "port", "keyFile", "role", "type", "mark", "labels"] as const;
  return all.find((meaning) => meanings[meaning].test(name));
}

/**
 * The host that an object is. Tools call the same fields differently, and some keep them in an object inside: `ssh.address`,
 * `public_net.ipv4.ip`.
 *
 * @param options.isRow whether the object has to be a host: its address may then have a prefix length, a user or a port.
 */
export function readFields(value: object, { isRow = false } = {}): ReadFields {
  const fields = fieldsOf(value, []);
  const used = new Set<Field>();
  const take = (meaning: RegExp, fits: (field: Field) => boolean = isLiteral): Field | undefined => {
    const all = fields.filter((field) => meaning.test(field.name) && fits(field));
    const field =
      all.find(({ key }) => key.startsWith("ansible_")) ?? all.find(({ key }) => /ssh/i.test(key)) ?? all[0];
    if (field) used.add(field);
    return field;
  };
  const { first, inner, wrong } = addressesIn(fields, isRow);
  for (const one of [first, inner]) if (one) used.add(one.field);
  // Outside a table, `node` or `server` may be the hypervisor.
  const isName = (field: Field): boolean => isLiteral(field) && nameFrom(field.text) !== undefined;
  const named = take(/^(?:machine |host ?)?name$/, isName) ?? (isRow ? take(meanings.name, isName) : undefined);
  const name = named && nameFrom(named.text);
  const said = take(meanings.role, isTelling) ?? take(meanings.type, ({ text }) => roleIn(text) !== undefined);
  for (const field of fields) if (meanings.mark.test(field.name) && no.test(field.text)) used.add(field);
  const isYes = (role: string) => (field: Field) => yes.test(field.text) && roleIn(field.name) === role;
  const [manager, worker] = [take(meanings.mark, isYes("manager")), take(meanings.mark, isYes("worker"))];
  const purpose = manager?.name ?? (said && textsOf(said).join(" ")) ?? worker?.name;
  const portText =
    take(meanings.port, (field) => isLiteral(field) && (isRow || /^\d+$/.test(field.text)))?.text ?? first?.port;
  const port = Number(portText ?? 0);
  const isPort = Number.isInteger(port) && port >= 0 && port <= 65_535;
  const labels = labelsOf(take(meanings.labels, (field) => labelsOf(field.value) !== undefined)?.value);
  const host = first && {
    address: first.address,
    privateAddress: inner?.address,
    purpose,
    isMarked: manager && true,
    name,
    user: take(meanings.user)?.text ?? first.user,
    port: isPort && port > 0 ? port : undefined,
    keyFile: take(meanings.keyFile, (field) => isLiteral(field) && !field.text.includes("\n"))?.text,
    ...(labels && { labels }),
  };
  const badPort = first && !isPort ? `${shown(portText ?? "")} is not a port` : undefined;
  const badUser =
    isRow && host?.user && !userName.safeParse(host.user).success
      ? `${shown(host.user)} is not a user name`
      : undefined;
  const fault = wrong ? `${shown(wrong.field.text)} is not an address` : (badPort ?? badUser);
  return { host, name, purpose, fault, unused: fields.filter((field) => !used.has(field)).map(({ key }) => key) };
}

const yes = /^(?:true|yes|y|on|x|1)$/i;
const no = /^(?:false|no|n|off|0)$/i;

/** Templates of Ansible and variables of k0sctl have no value here. */
function isLiteral({ text }: Field): boolean {
  return text !== "" && !/\{\{|\$[{A-Z]/.test(text);
}

function isTelling(field: Field): boolean {
  return textsOf(field).some((text) => roleIn(text) !== undefined || (field.text !== "" && kindIn(text) !== "machine"));
}

function textsOf({ value, text }: Field): readonly string[] {
  return Array.isArray(value) ? value.filter((one) => typeof one === "string") : [text];
}

function shown(text: string): string {
  return `"${text.length > 60 ? `${text.slice(0, 60)}…` : text}"`;
}

/** Whether a text is meant as an IPv4 address, but is none: `10.0.0.312`, `10.0.0.1O`; or `10.0.0`, where it cannot be a version. */
export function isMistyped(text: string, { mayBeVersion = false } = {}): boolean {
  if (mayBeVersion && /^\d+\.\d+\.\d+$/.test(text)) return false;
  return /^\d+[.,]+\d+[.,]+\d[\d.,lo]*$/i.test(text) && isIP(text) === 0;
}

/** A machine's name from a word of a document; `undefined` for one without a letter. */
export function nameFrom(word: string): string | undefined {
  const label = isIP(word) === 0 ? labelFrom(word.normalize("NFKD").replace(/\p{Mark}/gu, "")) : "";
  return /[a-z]/.test(label) ? label : undefined;
}

/** Whether a text is an IP address or a full host name. */
export function isAddress(text: string): boolean {
  return isIP(text) !== 0 || /^(?:[a-z0-9-]+\.)+[a-z][a-z0-9-]*$/i.test(text);
}

const inside = new BlockList();
for (const [network, prefix] of [
  ["10.0.0.0", 8],
  ["172.16.0.0", 12],
  ["192.168.0.0", 16],
  ["100.64.0.0", 10],
] as const)
  inside.addSubnet(network, prefix);

/** Whether an address is one of RFC 1918 or RFC 6598: reached only from inside its network. */
export function isPrivateAddress(text: string): boolean {
  return isIP(text) === 4 && inside.check(text);
}

interface Reached {
  readonly field: Field;
  readonly address: string;
  readonly user?: string | undefined;
  readonly port?: string | undefined;
}

/** The address to connect to, another one inside the network, and a value that should be an address but is none. */
function addressesIn(
  fields: readonly Field[],
  isRow: boolean,
): Record<"first" | "inner" | "wrong", Reached | undefined> {
  const all = fields
    .filter(({ name, text }) => text !== "" && isAddressField(name))
    .map((one) => reachedBy(one, isRow));
  const isAlias = ({ address }: Reached): boolean => !isRow || /^(?![\d.]*$)\w[\w.-]*$/.test(address);
  const addresses = all.filter((one) => isAddress(one.address) || (isConnection(one) && isAlias(one)));
  const [best] = addresses.toSorted((left, right) => rank(left) - rank(right));
  const isNameOnly = isRow && all.length === 1;
  const first = best ?? all.find((one) => isNameOnly && /^host ?name$/.test(one.field.name) && isAlias(one));
  const inner = addresses.find((one) => isInner(one) && isIP(one.address) !== 0 && one.address !== first?.address);
  const mistyped = all.find(({ address }) => isMistyped(address));
  const unusable = isRow ? all.find((one) => (isConnection(one) ? !addresses.includes(one) : !first)) : undefined;
  return { first, inner, wrong: mistyped ?? (meanings.name.test(unusable?.field.name ?? "") ? undefined : unusable) };
}

function reachedBy(field: Field, isRow: boolean): Reached {
  const { text, name } = field;
  // As in tcp://203.0.113.1:2376, whose port is not that of SSH.
  if (text.includes("://") && URL.canParse(text))
    return { field, address: new URL(text).hostname.replace(/^\[|\]$/g, "") };
  if (!isRow || /\b(?:net|networks?|url)\b/.test(name)) return { field, address: text };
  const [, bare = ""] = /^([^/]+)\/\d{1,3}$/.exec(text) ?? [];
  if (isIP(bare) !== 0) return { field, address: bare };
  const [, user, address = text, port] = /^(?:([\w.-]+)@)?([\w.-]+)(?::(\d+))?$/.exec(text) ?? [];
  return { field, address, user, port };
}

/** What SSH is told to connect to comes first, then public addresses before names, and private ones last. */
function rank(one: Reached): number {
  if (isConnection(one)) return 0;
  if (isInner(one)) return 3;
  return isIP(one.address) === 0 ? 2 : 1;
}

function isInner({ field, address }: Reached): boolean {
  return isPrivateName(field.name) || isPrivateAddress(address);
}

function isConnection({ field }: Reached): boolean {
  return field.name === "host" || field.name === "address";
}

function isAddressField(name: string): boolean {
  return (
    isAddressName(name) || /^(?:host name|ipaddress|(?:server|node|machine|vm) (?:ip|address|ip address))$/.test(name)
  );
}

/** Objects that hold fields of the host around them. */
const holders = new Set(["ssh", "open ssh", "ansible", "driver", "tags"]);

function nameOf(key: string): string {
  return wordsIn(key)
    .join(" ")
    .replace(/^(?:ansible |open ssh |ssh )+(?=.)/, "");
}

/** The fields of a host that have a value, those in objects inside it too. */
function fieldsOf(object: object, path: readonly string[]): readonly Field[] {
  return Object.entries(object).flatMap(([key, value]: [string, unknown]) => {
    const own = nameOf(key);
    const isHolder = holders.has(own) || Array.isArray(object);
    const at = isHolder ? path : [...path, own];
    const name = at.join(" ");
    if (value === null || value === undefined) return [];
    if (typeof value !== "object") {
      const text = String(value).trim();
      return text === "" ? [] : [{ key, name, value, text }];
    }
    if ((isHolder || isAddressName(own)) && !isTexts(value)) return fieldsOf(value, at);
    return Object.keys(value).length === 0 ? [] : [{ key, name, value, text: "" }];
  });
}

/** A list of texts has one for each of several hosts, or several of one: neither is an address. */
function isTexts(value: object): boolean {
  return Array.isArray(value) && value.some((one) => typeof one !== "object");
}

/** Labels from a map, a list, or a text such as `disk=ssd,gpu`. One without a value is "true". */
function labelsOf(value: unknown): FoundHost["labels"] {
  const given = typeof value === "string" && /^[[{]/.test(value) ? parseJson(value.replaceAll("'", '"')) : value;
  const list = typeof given === "string" ? given.split(/[,;\n]/).filter((one) => one.trim() !== "") : given;
  if (typeof list !== "object" || list === null) return undefined;
  const entries = Array.isArray(list)
    ? list.map((one) => /^(\w[\w./-]*)(?:=([^=]*))?$/.exec(typeof one === "string" ? one.trim() : "")?.slice(1))
    : Object.entries(list).map(([key, one]) =>
        typeof one === "object" && one !== null ? undefined : [key, String(one ?? "")],
      );
  if (entries.length === 0 || entries.includes(undefined)) return undefined;
  return Object.fromEntries(entries.map((entry) => [entry?.[0], entry?.[1] ?? "true"]));
}
