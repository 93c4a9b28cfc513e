import type { Recipient } from "age-encryption";
import { BeltError } from "../util/errors.ts";
import { Secret } from "../util/secret.ts";

/** The first line of every sealed text. */
const beginning = "-----BEGIN AGE ENCRYPTED FILE-----";

/** The binary logarithm of scrypt's cost that {@link seal} and `age` use. Each further step doubles the memory, 256 MiB here. */
const mostWork = 18;

/**
 * Encrypts a text with a passphrase, in the format of age with its scrypt recipient, armored: the `age` command opens it too.
 * Source: C2SP, age-encryption.org/v1.
 *
 * @param work the binary logarithm of scrypt's cost.
 */
export async function seal(text: string, passphrase: Secret, work = mostWork): Promise<string> {
  const { armor, Encrypter } = await import("age-encryption");
  const encrypter = new Encrypter();
  encrypter.setScryptWorkFactor(work);
  encrypter.setPassphrase(passphrase.reveal());
  return armor.encode(await encrypter.encrypt(text));
}

/** Whether a text was encrypted here, or with `age --armor`. */
export function isSealed(text: string): boolean {
  return text.trimStart().startsWith(beginning);
}

/**
 * A new age identity. It decrypts what was encrypted for it, without the cost of a passphrase.
 *
 * @param beside the other recipients of that text. If all are post-quantum, so is the identity: a text is as safe as its weakest key.
 */
export async function newIdentity(beside: readonly string[] = []): Promise<Secret> {
  const { generateHybridIdentity, generateX25519Identity } = await import("age-encryption");
  const isHybrid = beside.length > 0 && beside.every((recipient) => /^age1(?:tag)?pq1/.test(recipient));
  return new Secret(await (isHybrid ? generateHybridIdentity() : generateX25519Identity()));
}

/**
 * Encrypts a text for an identity, and for these recipients, each `age1…`.
 *
 * @throws BeltError `usage.invalid` for a recipient that is none.
 */
export async function sealFor(identity: Secret, text: string, recipients: readonly string[] = []): Promise<string> {
  const { armor, Encrypter, identityToRecipient } = await import("age-encryption");
  const encrypter = new Encrypter();
  encrypter.addRecipient(await identityToRecipient(identity.reveal()));
  for (const recipient of recipients)
    try {
      encrypter.addRecipient(recipient);
    } catch (cause) {
      throw new BeltError("usage.invalid", `"${recipient}" is not an age recipient`, {
        hint: "Recipients begin with age1; age-keygen prints them.",
        cause,
      });
    }
  // A team may have classic and post-quantum keys. The library only mixes them within one recipient, and exports no parser.
  const parsed: readonly Recipient[] = encrypter["recipients"];
  const joined = new Encrypter();
  joined.addRecipient({
    wrapFileKey: async (key) => (await Promise.all(parsed.map((one) => one.wrapFileKey(key)))).flat(),
  });
  return armor.encode(await joined.encrypt(text));
}

/** Decrypts the output of {@link sealFor}. Throws if the identity is wrong or the text was changed. */
export async function openFor(identity: Secret, sealed: string): Promise<string> {
  const { armor, Decrypter } = await import("age-encryption");
  const decrypter = new Decrypter();
  decrypter.addIdentity(identity.reveal());
  return await decrypter.decrypt(armor.decode(sealed), "text");
}

/**
 * Decrypts the output of {@link seal}.
 *
 * @throws BeltError `usage.invalid` for a wrong passphrase, a changed text, and a text that was never encrypted.
 */
export async function unseal(sealed: string, passphrase: Secret): Promise<string> {
  if (!isSealed(sealed))
    throw new BeltError(
      "usage.invalid",
      "the file is not an exported cluster: it does not begin with an age encryption header",
      { reason: "bad-file", hint: "Create one: belt export FILE" },
    );
  if (passphrase.reveal() === "")
    throw new BeltError("usage.invalid", "cannot decrypt the file: the passphrase is empty", {
      reason: "credentials",
      hint: "In a pipeline, check that the secret behind BELT_PASSPHRASE exists, and that this branch may read it.",
    });
  const { armor, Decrypter } = await import("age-encryption");
  const decrypter = new Decrypter();
  decrypter.addPassphrase(passphrase.reveal());
  try {
    const file = armor.decode(sealed);
    const [, workFactor] = /^-> scrypt \S+ (\d+)$/m.exec(Buffer.from(file.subarray(0, 500)).toString("latin1")) ?? [];
    if (Number(workFactor) > mostWork) throw new Error(`opening it takes 2^${workFactor} KiB of memory`);
    return await decrypter.decrypt(file, "text");
  } catch (cause) {
    throw new BeltError("usage.invalid", "cannot decrypt the file: the passphrase is wrong, or the file is damaged", {
      reason: "credentials",
      hint: "Try the passphrase again, or export the cluster again.",
      cause,
    });
  }
}

/** Decrypts an export or a backup, with its passphrase or the identity of a recipient. @throws BeltError `usage.invalid` */
export async function openWith(key: Secret | { readonly identity: Secret }, sealed: string): Promise<string> {
  if ("identity" in key)
    return await openFor(key.identity, sealed).catch((cause: unknown) => {
      const message = "cannot decrypt the backup: it was not encrypted for this identity, or it is damaged";
      const hint = "Use the identity file of one of its recipients, or its passphrase.";
      throw new BeltError("usage.invalid", message, { reason: "credentials", hint, cause });
    });
  requirePassphraseOpens(sealed);
  return await unseal(sealed, key);
}

/** @throws BeltError `usage.invalid` for a text that was encrypted for recipients. */
export function requirePassphraseOpens(sealed: string): void {
  const header = Buffer.from(sealed.trimStart().slice(beginning.length, 200), "base64").toString("latin1");
  if (!/^age-encryption\.org\/v1\n-> (?!scrypt )/.test(header)) return;
  throw new BeltError(
    "usage.invalid",
    "cannot decrypt the file with a passphrase: it is encrypted for age recipients",
    { reason: "credentials", hint: "Add --identity FILE, with the identity file of one of them." },
  );
}
