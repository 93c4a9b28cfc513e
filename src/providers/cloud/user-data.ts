import { saysCredential } from "../../util/credentials.ts";
import { digest } from "../../util/digest.ts";
import { BeltError } from "../../util/errors.ts";
import type { KeyPair, ProviderContext } from "../provider.ts";

/** What goes into a machine's user data. */
export interface UserDataParts {
  /** The only host key that the machine has at first. */
  readonly hostKey: KeyPair;
  /** The user's own. */
  readonly own: string | undefined;
  /** Whether containers may reach the metadata address; if not, a rule on the machine blocks them. */
  readonly containersReachMetadata: boolean;
  /** Public keys that may log in as the image's own user, in addition to those that the cloud installs. */
  readonly authorizedKeys?: readonly string[];
  /** The provider's own parts, after the others. */
  readonly more?: readonly UserDataPart[];
  readonly limit: UserDataLimit;
}

/** A part of a MIME document. */
export interface UserDataPart {
  /** The type as cloud-init names it: `text/jinja2`. */
  readonly type: string;
  readonly text: string;
}

/** How much user data a cloud accepts, and the terms for the message. */
export interface UserDataLimit {
  readonly bytes: number;
  /** The cloud's name, as the subject of "… takes 65536". */
  readonly cloud: string;
  /** The cloud's term for machines, in the plural: `droplets`. */
  readonly machines: string;
  /** The option in the cluster file: `digitalocean.userData`. */
  readonly option: string;
}

/** How cloud-init recognizes the type of a text. Source: cloud-init's user data formats. */
const beginnings =
  /^(#!|#cloud-config|#cloud-boothook|#include|#part-handler|## template:|content-type: multipart\/|mime-version:)/i;

/** Whether cloud-init would process a text. */
export function readsAsUserData(text: string): boolean {
  return beginnings.test(text);
}

/**
 * The user data of machines: a MIME document with the user's own part, of any type, followed by ours, so that our host key wins.
 * Source: cloud-init's MIME archives; its merging, in which a later part replaces keys of an earlier one.
 *
 * @throws BeltError `usage.invalid` if it is longer than the cloud accepts.
 */
export function buildUserData(content: UserDataParts): string {
  const { hostKey, own, containersReachMetadata, authorizedKeys = [], more = [], limit } = content;
  const parts = [
    ...(own === undefined ? [] : [ownPart(own)]),
    textPart("text/cloud-config", hostKeyConfig(hostKey)),
    ...(authorizedKeys.length === 0 ? [] : [textPart("text/cloud-config", loginConfig(authorizedKeys))]),
    ...(containersReachMetadata ? [] : [textPart("text/x-shellscript", metadataGuard)]),
    ...more.map(({ type, text }) => textPart(type, text)),
  ];
  const boundary = `belt-${digest(parts)}`; // a digest of the parts occurs in none of them
  const head = `Content-Type: multipart/mixed; boundary="${boundary}"\nMIME-Version: 1.0\n\n`;
  const text = `${head}${parts.map((part) => `--${boundary}\n${part}\n`).join("")}--${boundary}--\n`;
  const bytes = Buffer.byteLength(text);
  if (bytes <= limit.bytes) return text;
  // The proof in the key's comment makes room for the user's own part.
  const publicKey = hostKey.publicKey.replace(/ bootstrap:.*/, " bootstrap");
  if (publicKey !== hostKey.publicKey) return buildUserData({ ...content, hostKey: { ...hostKey, publicKey } });
  const message = `the user data of the ${limit.machines} is ${bytes} bytes long; ${limit.cloud} accepts at most ${limit.bytes}`;
  throw new BeltError("usage.invalid", message, {
    reason: "setting",
    hint: `Shorten ${limit.option}, for example by letting a script in it download the rest.`,
  });
}

/** A MIME document becomes a part unchanged; for everything else, cloud-init reads the type from the first line. */
function ownPart(own: string): string {
  if (/^(content-type|mime-version):/i.test(own)) return own;
  return textPart("text/plain", own);
}

/** cloud-init's parser breaks text beyond ASCII, so that is encoded. */
function textPart(type: string, text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: all of ASCII is meant
  const isAscii = /^[\x00-\x7f]*$/.test(text);
  const encoding = isAscii ? "7bit" : "base64";
  const head = `Content-Type: ${type}; charset="utf-8"\nMIME-Version: 1.0\nContent-Transfer-Encoding: ${encoding}\n\n`;
  return `${head}${isAscii ? text : Buffer.from(text).toString("base64")}`;
}

/** `ssh_deletekeys` removes the keys that came with the image; if keys are given, cloud-init generates no others. */
function hostKeyConfig({ publicKey, privateKey }: KeyPair): string {
  const indented = privateKey
    .reveal()
    .trimEnd()
    .split("\n")
    .map((line) => `    ${line}\n`);
  return [
    "#cloud-config\n",
    "merge_how: dict(replace)+list()+str()\n",
    "ssh_deletekeys: true\n",
    "ssh_keys:\n",
    `  ed25519_private: |\n${indented.join("")}`,
    `  ed25519_public: ${publicKey.trim()}\n`,
  ].join("");
}

/**
 * Keys for the image's own user, added to those in the user's part. It is a part of its own, because cloud-init appends to lists only
 * in a part that replaces nothing. Source: cloud-init's reference of its SSH module, and its mergers.
 */
function loginConfig(authorizedKeys: readonly string[]): string {
  return [
    "#cloud-config\n",
    "merge_how: dict(no_replace,recurse_list)+list(append)+str()\n",
    "ssh_authorized_keys:\n",
    ...authorizedKeys.map((line) => `  - ${JSON.stringify(line.trim())}\n`),
  ].join("");
}

/**
 * Anyone who can reach the metadata address can read the user data, for as long as the machine exists. Containers cannot: a rule
 * in Docker's own chain for user rules, added before each start of the engine, blocks them.
 */
const metadataGuard = `#!/bin/sh
set -e
cat > /etc/systemd/system/belt-metadata-guard.service <<'END'
[Unit]
Description=Keep containers from the cloud's metadata address
Before=docker.service

[Service]
Type=oneshot
ExecStart=/bin/sh -c 'iptables -w -n -L DOCKER-USER >/dev/null 2>&1 || iptables -w -N DOCKER-USER'
ExecStart=/bin/sh -c 'iptables -w -C DOCKER-USER -d 169.254.169.254/32 -j REJECT 2>/dev/null || iptables -w -I DOCKER-USER -d 169.254.169.254/32 -j REJECT'

[Install]
WantedBy=docker.service
END
systemctl daemon-reload
systemctl enable belt-metadata-guard.service
if command -v iptables >/dev/null; then systemctl start belt-metadata-guard.service; fi
`;

/** Refuses user data that contains a secret. @throws BeltError `usage.invalid`, naming the variable. */
export function refuseSecrets(
  userData: string | undefined,
  env: ProviderContext["env"],
  { option, machines }: UserDataLimit,
): void {
  const secret = userData === undefined ? undefined : secretIn(userData, env);
  if (secret === undefined) return;
  throw new BeltError("usage.invalid", `${option} contains ${secret}`, {
    reason: "setting",
    hint: `Anyone who can reach the metadata service of ${machines} can read their user data. Pass secrets with docker secret create, or with: belt scp FILE NAME:/root/`,
  });
}

/** Shorter values such as `1`, `true` or `prod` are not secrets, and occur everywhere. */
const leastLength = 8;

/**
 * The first secret in a text, to end the sentence "… contains": a private key, or the value of an environment variable whose name
 * marks it as a credential.
 */
export function secretIn(text: string, env: ProviderContext["env"]): string | undefined {
  if (/-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(text)) return "a private key";
  const found = Object.entries(env).find(
    ([name, value = ""]) => saysCredential(name) && value.trim().length >= leastLength && text.includes(value.trim()),
  );
  return found ? `the value of ${found[0]}` : undefined;
}
