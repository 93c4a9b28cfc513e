import { createPrivateKey } from "node:crypto";
import type { secretbox as Secretbox } from "@noble/ciphers/salsa.js";
import { BeltError } from "../util/errors.ts";
import type { Secret } from "../util/secret.ts";
import { bytesAt } from "../util/text/protobuf.ts";

/** What an unlock key starts with; the rest is the key in base64. */
const mark = "SWMKEY-1-";

/** Headers of a node's key that hold keys of the Raft log, each encrypted like the node's key itself. */
const raftKeys = /^raft-dek(-pending)?$/;

/** Whether the file `swarm-node.key` needs the unlock key. */
export function isLockedKey(pem: string): boolean {
  return pem.includes("BEGIN ENCRYPTED PRIVATE KEY");
}

/**
 * The private key of a locked manager as an unlocked one has it. An engine can start a swarm alone only from that
 * (https://github.com/moby/moby/issues/36852). The manager encrypts it again once it runs, if its swarm has autolock.
 *
 * @param pem the file `swarm-node.key`; one that is not locked is returned as it is.
 * @param unlockKeys the swarm's unlock key, and any before it.
 * @throws BeltError `swarm.locked` if none of them fits.
 */
export async function unlockedNodeKey(pem: string, unlockKeys: readonly Secret[]): Promise<string> {
  if (!isLockedKey(pem)) return pem;
  const { secretbox } = await import("@noble/ciphers/salsa.js");
  for (const key of unlockKeys) {
    const opened = openWith(key, pem, secretbox);
    if (opened !== undefined) return opened;
  }
  throw new BeltError("swarm.locked", "the manager is locked, and belt has no unlock key that fits");
}

/** `undefined` if the key does not fit. */
function openWith(unlockKey: Secret, pem: string, secretbox: typeof Secretbox): string | undefined {
  const passphrase = Buffer.from(unlockKey.reveal().slice(mark.length), "base64");
  const lines = pem.trim().split("\n");
  const blank = lines.indexOf("");
  const headers = lines.slice(1, blank).map((line) => line.split(": ") as [string, string]);
  const body = [lines[0], ...lines.slice(blank + 1)].join("\n");
  try {
    const key = createPrivateKey({ key: body, passphrase }).export({ type: "pkcs8", format: "pem" }).toString();
    const open = (value: string): string => {
      const { data, nonce } = readRecord(Buffer.from(value, "base64"));
      return plainRecord(secretbox(passphrase, nonce).open(data)).toString("base64");
    };
    const opened = headers.map(([name, value]) => {
      if (raftKeys.test(name)) return `${name}: ${open(value)}`;
      // Version 0 is older than the swarm's unlock key, which the manager then takes.
      return name === "kek-version" ? `${name}: 0` : `${name}: ${value}`;
    });
    return key.replace("\n", `\n${opened.join("\n")}\n\n`);
  } catch {
    return undefined;
  }
}

/** Decrypts a record of a manager's Raft files with its node's key, which is not locked; `undefined` if that does not fit. */
export async function openRaftRecord(pem: string, record: Buffer): Promise<Buffer | undefined> {
  const { secretbox } = await import("@noble/ciphers/salsa.js");
  const key = readRecord(Buffer.from(/^raft-dek: (\S+)$/m.exec(pem)?.[1] ?? "", "base64")).data;
  const { data, nonce } = readRecord(record);
  try {
    return Buffer.from(secretbox(key, nonce).open(data));
  } catch {
    return undefined;
  }
}

/** Reads an encrypted record of SwarmKit. */
function readRecord(bytes: Buffer): { readonly data: Buffer; readonly nonce: Buffer } {
  return { data: bytesAt(bytes, 2), nonce: bytesAt(bytes, 3) };
}

/** The same record without encryption. */
function plainRecord(data: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from([(2 << 3) | 2, data.length]), data]);
}
