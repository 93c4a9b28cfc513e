import { isIP, SocketAddress } from "node:net";
import { BeltError } from "../../../util/errors.ts";
import type { RecordChange, RecordSet } from "../dns.ts";
import { fullName, relativeName, textParts } from "../zone-file.ts";
import { classes, counted, encodeName, Reader, type Request, types, uint, type WireRecord } from "./wire.ts";

/** How the values of a type are read and written. */
interface Codec {
  readonly type: number;
  read(data: Buffer): string;
  write(value: string): Buffer;
}

const codecs: Readonly<Record<string, Codec>> = {
  A: { type: types.A, read: (data) => data.join("."), write: (value) => Buffer.from(value.split(".").map(Number)) },
  AAAA: { type: types.AAAA, read: readIpv6, write: writeIpv6 },
  CNAME: { type: types.CNAME, read: (data) => new Reader(data).name(), write: encodeName },
  TXT: {
    type: types.TXT,
    read: readText,
    write: (value) => Buffer.concat(textParts(value).map((part) => counted(part, 1))),
  },
};

const typeNames = new Map<number, string>(Object.entries(types).map(([name, type]) => [type, name]));

/** The record sets in a transfer. Values of types that beltkit never writes are in hexadecimal. */
export function setsIn(transfer: readonly WireRecord[], zone: string): readonly RecordSet[] {
  const groups = Map.groupBy(transfer.slice(0, -1), ({ name, type }) => `${type} ${name}`); // the SOA comes twice
  return [...groups.values()].flatMap((records) => {
    const [first] = records;
    if (!first) return [];
    const type = typeNames.get(first.type) ?? `TYPE${first.type}`;
    const handle = records.map(({ data }) => data);
    const values = handle.map((data) => codecs[type]?.read(data) ?? data.toString("hex"));
    return { name: relativeName(first.name, zone), type, ttl: first.ttl, values, handle };
  });
}

/** The update that makes these changes, unless one of their sets is no longer as it was listed. Source: RFC 2136, 2.4 and 2.5. */
export function updateOf(changes: readonly RecordChange[], zone: string): Request {
  const record = ({ name }: RecordSet, type: number, more: Partial<WireRecord>): WireRecord => ({
    name: fullName(name, zone),
    type,
    class: classes.IN,
    ttl: 0,
    data: Buffer.alloc(0),
    ...more,
  });
  const recordsOf = (set: RecordSet, ttl: number, listed?: unknown): readonly WireRecord[] => {
    const { type, write } = codecOf(set);
    // A text can be cut into strings in several ways, and a prerequisite must have the server's.
    const all: readonly Buffer[] = Array.isArray(listed) ? listed : set.values.map(write);
    return all.map((data) => record(set, type, { ttl, data }));
  };
  const prerequisites = changes.flatMap(({ before, after }) => {
    if (before) return recordsOf(before, 0, before.handle);
    if (!after) return [];
    // A server drops a record that would stand beside a CNAME, and reports success.
    const going = changes.flatMap((one) => (one.before?.name === after.name ? codecOf(one.before).type : []));
    const ofCname = going.length === 0 ? [types.ANY] : [types.CNAME, types.A, types.AAAA];
    const absent = after.type === "CNAME" ? ofCname : [codecOf(after).type, types.CNAME];
    return absent.flatMap((type) => (going.includes(type) ? [] : record(after, type, { class: classes.NONE })));
  });
  const updates = changes.flatMap(({ before, after }) => [
    ...(before ? [record(before, codecOf(before).type, { class: classes.ANY })] : []),
    ...(after ? recordsOf(after, after.ttl) : []),
  ]);
  return { opcode: "update", question: { name: zone, type: types.SOA }, answers: prerequisites, authorities: updates };
}

/** An update that needs the permission for a set, and changes nothing: it deletes a value that no such set has. */
export function trialOf(set: RecordSet, zone: string): Request {
  const { type, write } = codecOf(set);
  const data = write({ A: "0.0.0.255", AAAA: "100::ff" }[set.type] ?? "trial.invalid");
  const absent = { name: fullName(set.name, zone), type, class: classes.NONE, ttl: 0, data };
  return { opcode: "update", question: { name: zone, type: types.SOA }, authorities: [absent] };
}

function codecOf({ type }: RecordSet): Codec {
  const codec = codecs[type];
  if (!codec) throw new BeltError("internal", `cannot write records of the type ${type}`);
  return codec;
}

function readText(data: Buffer): string {
  const parts: Buffer[] = [];
  for (const reader = new Reader(data); reader.offset < data.length;) parts.push(reader.counted(1));
  return Buffer.concat(parts).toString();
}

function readIpv6(data: Buffer): string {
  const address = data.toString("hex").replace(/(.{4})(?=.)/g, "$1:");
  return isIP(address) === 6 ? new SocketAddress({ address, family: "ipv6" }).address : address;
}

function writeIpv6(address: string): Buffer {
  // A URL has no IPv4 notation in its last groups.
  const halves = new URL(`http://[${address}]`).hostname.slice(1, -1).split("::");
  const [head = [], tail = []] = halves.map((half) => half.split(":").filter((group) => group !== ""));
  const groups = [...head, ...Array.from({ length: 8 - head.length - tail.length }, () => "0"), ...tail];
  return Buffer.concat(groups.map((group) => uint(Number.parseInt(group, 16), 2)));
}
