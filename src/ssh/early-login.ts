import type { Client, ParsedKey } from "ssh2";

type Sign = (data: Buffer, signed: (signature: Buffer) => void) => void;

/** The parts of ssh2 (2.1) that log in. It has no options for what is done here; `test/ssh/early-login.test.ts` notices if they change. */
interface Protocol {
  readonly _handlers: { SERVICE_ACCEPT: (protocol: Protocol, name: string) => void };
  service: (name: string) => void;
  authPK: (user: string, key: ParsedKey, algorithm?: string, sign?: Sign) => void;
}

/**
 * Makes a client send its signed login together with the end of the key exchange, which saves two round trips: it neither waits for the
 * server to accept the service (RFC 4253, section 10) nor asks whether it would take the key (RFC 4252, section 7). The host key is
 * verified before. Call it right after `connect`.
 */
export function logInEarly(client: Client, keys: readonly ParsedKey[]): void {
  // The hash for an RSA signature depends on what the server announces after the key exchange.
  if (keys.some(({ type }) => type === "ssh-rsa")) return;
  const protocol: Protocol = Reflect.get(client, "_protocol");
  const { service, authPK, _handlers: handlers } = protocol;
  const { SERVICE_ACCEPT: accepted } = handlers;
  handlers.SERVICE_ACCEPT = () => {};
  protocol.service = (name) => {
    service.call(protocol, name);
    accepted(protocol, name);
  };
  protocol.authPK = (user, key, algorithm) =>
    authPK.call(protocol, user, key, algorithm, (data, signed) => signed(key.sign(data)));
}
