import { generateKeyPairSync, randomBytes } from "node:crypto";
import path from "node:path";
import { BeltError, isBeltError } from "../util/errors.ts";
import { kindOf } from "../util/fs/file-contents.ts";
import { readTextIfThere } from "../util/fs/files.ts";
import { Secret } from "../util/secret.ts";
import { decodeText } from "../util/text/decode.ts";
import { pemBlocks } from "../util/text/pem.ts";
import { parsePublicKey, publicKeyLine } from "./public-key.ts";

/** An SSH key pair in OpenSSH's formats: the public key on one line, the private key as PEM text. */
interface KeyPair {
  readonly publicKey: string;
  readonly privateKey: Secret;
}

const TYPE = "ssh-ed25519";
const MAGIC = "openssh-key-v1\0";

/**
 * Generates an Ed25519 key pair without a passphrase, in the format of OpenSSH's PROTOCOL.key. Both halves contain the comment.
 */
export function generateKeyPair(comment: string): KeyPair {
  const jwk = generateKeyPairSync("ed25519").privateKey.export({ format: "jwk" });
  const publicBytes = Buffer.from(jwk.x ?? "", "base64url");
  const seed = Buffer.from(jwk.d ?? "", "base64url");
  const publicBlob = Buffer.concat([field(TYPE), field(publicBytes)]);
  return {
    publicKey: `${TYPE} ${publicBlob.toString("base64")} ${comment}`,
    privateKey: new Secret(pem(container(publicBlob, privateSection({ publicBytes, seed, comment })))),
  };
}

/** The pairs of the private keys in a text, which {@link generateKeyPair} has made. @throws BeltError `state.damaged` */
export function keyPairsIn(text: string): readonly KeyPair[] {
  return pemBlocks(text).map((block) => {
    const bytes = Buffer.from(block.replace(/-----[A-Z ]+-----/g, ""), "base64");
    const [, , , , publicBlob, section] = fieldsIn(bytes.subarray(MAGIC.length), 3);
    const [, , , comment] = fieldsIn(section?.subarray(8) ?? Buffer.alloc(0));
    if (!publicBlob || !comment)
      throw new BeltError("state.damaged", "one of the cluster's SSH keys in its folder keys/ is damaged", {
        hint: "Restore the folder from a copy, an export or a backup.",
      });
    return { publicKey: `${TYPE} ${publicBlob.toString("base64")} ${comment}`, privateKey: new Secret(block) };
  });
}

/** The strings that follow each other in some bytes. The one at `numberAt` is a number, which has no content. */
function fieldsIn(bytes: Buffer, numberAt?: number): readonly Buffer[] {
  const fields: Buffer[] = [];
  for (let at = 0; at + 4 <= bytes.length;) {
    const length = fields.length === numberAt ? 0 : bytes.readUInt32BE(at);
    fields.push(bytes.subarray(at + 4, at + 4 + length));
    at += 4 + length;
  }
  return fields;
}

/**
 * Reads the operators' own public keys. Each source is either a key itself (`ssh-ed25519 AAAA… me`) or the path of a file with
 * one or more keys; `~` is the home folder, other relative paths start at `folder`. Duplicates are dropped, order is kept.
 *
 * @throws BeltError `usage.invalid`, naming each source that is missing, a private key, or not a key.
 */
export async function readPublicKeys(
  sources: readonly string[],
  folders: { readonly homeFolder: string; readonly folder: string },
): Promise<readonly string[]> {
  const keys = new Map<string, string>();
  const faults: BeltError[] = [];
  const read = async (source: string): Promise<void> => {
    for (const line of isKeyItself(source) ? [source.trim()] : await linesOf(source, folders)) {
      const key = parsePublicKey(line);
      if (!key) throw noKey(source);
      const plain = publicKeyLine(key);
      if (!keys.has(plain)) keys.set(plain, key.comment === "" ? plain : `${plain} ${key.comment}`);
    }
  };
  for (const source of sources)
    await read(source).catch((error: unknown) => {
      if (!isBeltError(error, "usage.invalid")) throw error;
      faults.push(error);
    });
  const [cause] = faults;
  if (!cause) return [...keys.values()];
  const hint = [...new Set(faults.flatMap((one) => one.hint ?? []))].join("\n");
  throw new BeltError(cause.code, faults.map(({ message }) => message).join("\n"), { hint, cause });
}

/** Whether an entry of `ssh.authorizedKeys` is a key, not the path of a file. */
export function isKeyItself(source: string): boolean {
  return /^\S+\s+AAAA/.test(source.trim());
}

async function linesOf(
  source: string,
  folders: { readonly homeFolder: string; readonly folder: string },
): Promise<readonly string[]> {
  const file = /^~(?=\/|$)/.test(source)
    ? path.join(folders.homeFolder, source.slice(1))
    : path.resolve(folders.folder, source);
  const text = (await kindOf(file)) === undefined ? undefined : await readTextIfThere(file, undefined, decodeText); // a device may never end
  if (text === undefined)
    throw new BeltError("usage.invalid", `there is no public key file ${source}`, {
      reason: "missing-file",
      hint: "Create a key with ssh-keygen -t ed25519, or use the path of your existing key",
    });
  if (text.includes("PRIVATE KEY-----"))
    throw new BeltError("usage.invalid", `${source} is a private key, which must not leave this host`, {
      reason: "bad-file",
      hint: `Use the public key instead: ${source}.pub`,
    });
  const lines = text.split("\n").filter((line) => line.trim() !== "" && !line.trimStart().startsWith("#"));
  if (lines.length === 0) throw noKey(source);
  return lines;
}

function noKey(source: string): BeltError {
  const shown = source.length > 60 ? `${source.slice(0, 60)}…` : source;
  return new BeltError("usage.invalid", `${shown} contains no valid OpenSSH public key`, {
    reason: "bad-file",
    hint: "A public key is one line such as: ssh-ed25519 AAAAC3… you@host",
  });
}

/** The list of private keys: a check number twice, the key, and padding 1, 2, 3, … to the block size of 8. */
function privateSection(key: { publicBytes: Buffer; seed: Buffer; comment: string }): Buffer {
  const check = randomBytes(4);
  const body = Buffer.concat([
    check,
    check,
    field(TYPE),
    field(key.publicBytes),
    field(Buffer.concat([key.seed, key.publicBytes])),
    field(key.comment),
  ]);
  const padding = Buffer.from(Array.from({ length: (8 - (body.length % 8)) % 8 }, (_, index) => index + 1));
  return Buffer.concat([body, padding]);
}

/** The outer part: no cipher, no key derivation, one key. */
function container(publicBlob: Buffer, section: Buffer): Buffer {
  const count = Buffer.from([0, 0, 0, 1]);
  const head = [Buffer.from(MAGIC), field("none"), field("none"), field(""), count];
  return Buffer.concat([...head, field(publicBlob), field(section)]);
}

function pem(bytes: Buffer): string {
  const lines = bytes.toString("base64").match(/.{1,70}/g) ?? [];
  return ["-----BEGIN OPENSSH PRIVATE KEY-----", ...lines, "-----END OPENSSH PRIVATE KEY-----", ""].join("\n");
}

/** A string as in RFC 4251 section 5: its length in four bytes, then its bytes. */
function field(value: string | Buffer): Buffer {
  const bytes = Buffer.from(value);
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes.length);
  return Buffer.concat([length, bytes]);
}
