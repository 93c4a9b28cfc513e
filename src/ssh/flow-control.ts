import type { Client } from "ssh2";

type Handler = (protocol: unknown, channel: number, data: Buffer, ...rest: unknown[]) => void;

/** The parts of ssh2 (2.1) that take a channel's data. `test/hostile/ssh-servers.test.ts` notices if they change. */
interface Protocol {
  readonly _handlers: Record<"CHANNEL_DATA" | "CHANNEL_EXTENDED_DATA", Handler>;
}

interface Channels {
  get(channel: number): { readonly incoming?: { readonly window: number } } | undefined;
}

/**
 * Calls back when a server sends more than a channel's window allows. ssh2 drops that data without a word, so a command would seem to
 * succeed with holes in its output. Call it right after `connect`.
 */
export function onOverrun(client: Client, overrun: () => void): void {
  const { _handlers: handlers }: Protocol = Reflect.get(client, "_protocol");
  const channels: Channels = Reflect.get(client, "_chanMgr");
  for (const name of ["CHANNEL_DATA", "CHANNEL_EXTENDED_DATA"] as const) {
    const take = handlers[name];
    handlers[name] = (protocol, channel, data, ...rest) => {
      const window = channels.get(channel)?.incoming?.window;
      if (window !== undefined && data.length > window) overrun();
      else take(protocol, channel, data, ...rest);
    };
  }
}
