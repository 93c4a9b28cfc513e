import { BlockList, isIP } from "node:net";
import type { ListedHost } from "./host-arguments.ts";
import { isAddressName, isPrivateName, wordsIn } from "./host-names.ts";
import { labelFrom } from "./hosts-file.ts";

/** A host in a document, as far as its own fields say. */
export interface FoundHost extends Omit<ListedHost, "role"> {
  /** The document's own word for its role. */
  readonly purpose?: string | undefined;
  /** The file of the key that opens it. */
  readonly keyFile?: string | undefined;
}

/**
 * The host that an object is, if it has an address. Tools call the same fields differently, and some keep them in an object inside:
 * `ssh.address`, `Driver.IPAddress`, `public_net.ipv4.ip`.
 */
export function hostFrom(value: object): FoundHost | undefined {
  const fields = fieldsOf(value, []);
  const text = (...names: readonly string[]): string | undefined =>
    fields.find(([name, one]) => names.includes(wordsIn(name).join(" ")) && one !== "")?.[1];
  const reached = fields.flatMap(([name, one]) => (isAddressName(name) ? [{ name, address: hostOf(one) }] : []));
  const addresses = reached.filter((one) => isAddress(one.address) || isConnection(one.name));
  const isInner = (one: Reached): boolean => isPrivateName(one.name) || isPrivateAddress(one.address);
  const [first] = addresses.toSorted((left, right) => rank(left, isInner) - rank(right, isInner));
  if (!first) return undefined;
  const inner = addresses.find((one) => isInner(one) && isIP(one.address) !== 0 && one.address !== first.address);
  const port = Number(text("port"));
  return {
    address: first.address,
    privateAddress: inner?.address,
    purpose: text("role", "roles", "group"),
    name: nameFrom(text("name", "machine name", "hostname") ?? ""),
    user: text("user", "username"),
    port: port > 0 ? port : undefined,
    keyFile: text("key path", "private key file", "identity file"),
    ...labelsOf(value),
  };
}

/** A machine's name from a word of a document; `undefined` for one without a letter. */
export function nameFrom(word: string): string | undefined {
  const label = isIP(word) === 0 ? labelFrom(word) : "";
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
  readonly name: string;
  readonly address: string;
}

/** What SSH is told to connect to comes first, then public addresses before names, and private ones last. */
function rank(one: Reached, isInner: (one: Reached) => boolean): number {
  if (isConnection(one.name)) return 0;
  if (isInner(one)) return 3;
  return isIP(one.address) === 0 ? 2 : 1;
}

function isConnection(name: string): boolean {
  return /^(?:host|address)$/.test(wordsIn(name).join(" "));
}

/** Objects that hold fields of the host around them. */
const holders = new Set(["ssh", "open ssh", "ansible", "driver", "tags"]);

/** The fields of a host with their texts, those in objects inside it too. */
function fieldsOf(value: object, path: readonly string[]): readonly (readonly [name: string, text: string])[] {
  return Object.entries(value).flatMap(([key, one]) => {
    const name = wordsIn(key)
      .join(" ")
      .replace(/^(?:ansible |open ssh |ssh )+(?=.)/, "");
    const at = holders.has(name) || Array.isArray(value) ? path : [...path, name];
    if (typeof one === "string" || typeof one === "number") return [[at.join(" "), String(one)] as const];
    if (typeof one !== "object" || one === null) return [];
    const isPart = holders.has(name) || isAddressName(name) || Array.isArray(value);
    return isPart && !isTexts(one) ? fieldsOf(one, at) : [];
  });
}

/** A list of texts has one for each of several hosts, or several of one: neither is a field. */
function isTexts(value: object): boolean {
  return Array.isArray(value) && value.some((one) => typeof one !== "object");
}

/** The host in a URL such as `tcp://203.0.113.1:2376`, or the text as it is. */
function hostOf(text: string): string {
  return text.includes("://") && URL.canParse(text) ? new URL(text).hostname.replace(/^\[|\]$/g, "") : text;
}

function labelsOf(value: object): Pick<FoundHost, "labels"> {
  const labels = "labels" in value ? value.labels : undefined;
  if (typeof labels !== "object" || labels === null || Array.isArray(labels)) return {};
  const texts = Object.entries(labels).filter((entry): entry is [string, string] => typeof entry[1] === "string");
  return texts.length === 0 ? {} : { labels: Object.fromEntries(texts) };
}
