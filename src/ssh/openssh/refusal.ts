import { BeltError, type ErrorCode } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import type { OwnHost } from "./own-host.ts";

/** A message from OpenSSH, and what it means; the first match counts. */
interface Meaning {
  readonly says: RegExp;
  readonly code: ErrorCode;
  /** The end of a sentence that begins with the host's name. */
  readonly what: string;
  readonly hint: (host: OwnHost, name: string, text: string) => string;
  readonly retryable?: boolean;
}

const MEANINGS: readonly Meaning[] = [
  {
    says: /its first line is "(Exceeded MaxStartups|Not allowed at this time)/,
    code: "ssh.unreachable",
    what: "accepts no connections right now",
    hint: () => "Try again in a minute. The limits are MaxStartups and PerSourcePenalties of its sshd",
    retryable: true,
  },
  {
    says: /its first line is "/,
    code: "ssh.unreachable",
    what: "does not speak SSH",
    hint: () => "Correct its address or port in the cluster file",
  },
  {
    says: /REMOTE HOST IDENTIFICATION HAS CHANGED|host key for .* has changed|REVOKED HOST KEY|marked as revoked/i,
    code: "ssh.host-key",
    what: "presented a host key that differs from the one in your known_hosts",
    hint: ({ address }, _, text) => {
      const known = /host key for (\S+) has changed/i.exec(text)?.[1] ?? address; // known_hosts has the HostName of an alias
      return `Another machine may be answering there. If the host was reinstalled on purpose: ${quoteCommand(["ssh-keygen", "-R", known])}, then compare the new key`;
    },
  },
  {
    says: /Host key verification failed|host key is known for|No .* host key is known/i,
    code: "ssh.host-key",
    what: "presented a host key that is not in your known_hosts",
    hint: (_, name) =>
      `belt adopt --accept-new ${name} shows its fingerprint and saves it (so does belt up --accept-new); for a jump host, log in to it once with ssh`,
  },
  {
    says: /Permission denied|Too many authentication failures|No more authentication methods/i,
    code: "ssh.auth-refused",
    what: "rejected all keys that your ssh has",
    hint: (host) =>
      `This must work without a prompt: ${loginTo(host)}. Add a key with a passphrase, or on a token, to the agent first: ssh-add`,
  },
  {
    says: /Could not resolve|Name or service not known|nodename nor servname/i,
    code: "ssh.unreachable",
    what: "has a host name that cannot be resolved",
    hint: () => "Correct its address in the cluster file, or give it a HostName in ~/.ssh/config",
  },
  {
    says: /refused|timed out|No route|unreachable|reset by peer|Connection closed|kex_exchange|not responding|UNKNOWN port/i,
    code: "ssh.unreachable",
    what: "cannot be reached",
    hint: (host) => `Check that the host is up and that you can log in: ${loginTo(host)}`,
    retryable: true,
  },
];

function loginTo({ address, user }: OwnHost): string {
  return quoteCommand(["ssh", user === undefined ? address : `${user}@${address}`]);
}

/** The error for a failed `ssh` login, from ssh's messages; `shown` is the host key that the host presented. */
export function loginRefused(
  { name, host, shown }: { readonly name: string; readonly host: OwnHost; readonly shown?: string | undefined },
  said: readonly string[],
): BeltError {
  const text = said.join("\n");
  const meaning = MEANINGS.find(({ says }) => says.test(text));
  const last = meaning?.code === "ssh.host-key" && shown ? shown : (said.at(-1) ?? "no message");
  const where = name === host.address ? name : `${name} (${host.address})`;
  return new BeltError(
    meaning?.code ?? "ssh.unreachable",
    `${where} ${meaning?.what ?? "cannot be reached"}: ${last}`,
    {
      hint: meaning?.hint(host, name, text) ?? `Check the output of: ssh -v ${host.address}`,
      retryable: meaning?.retryable ?? false,
    },
  );
}
