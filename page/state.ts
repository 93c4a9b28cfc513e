import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import type { PanelMessage, Panels } from "../src/cli/ui/messages.ts";
import { Refused, readStream, whileVisible } from "./connection.ts";

/** A panel as it was last heard of. */
export interface Panel<Data> {
  readonly data?: Data | undefined;
  /** When its data was read, by this browser's clock. */
  readonly readMs?: number | undefined;
  readonly staleMs: number;
  readonly error?: string | undefined;
}

export type Board = { readonly [Name in keyof Panels]?: Panel<Panels[Name]> };

/** How the page stands with belt. */
export type Link = "opening" | "open" | "lost" | "refused";

const retryMs = 2000;

/** The panels, kept up to date. */
export function useBoard(): { readonly board: Board; readonly link: Link } {
  const [board, setBoard] = useState<Board>({});
  const [link, setLink] = useState<Link>("opening");
  // Unlike a plain effect, this does not wait for the first frame.
  useLayoutEffect(() => {
    const take = ({ panel, data, ageMs, staleMs, error }: PanelMessage): void => {
      const readMs = ageMs === undefined ? undefined : Date.now() - ageMs;
      setLink("open");
      setBoard((before) => ({ ...before, [panel]: { data: data ?? before[panel]?.data, readMs, staleMs, error } }));
    };
    return whileVisible(async (signal) => {
      const error = await readStream("/api/panels", take, signal).catch((cause: unknown) => cause);
      if (!signal.aborted) setLink(error instanceof Refused ? "refused" : "lost");
    }, retryMs);
  }, []);
  return { board, link };
}

/** The time, renewed every second. */
export function useNow(): number {
  const [, tick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => tick(Date.now()), 1000);
    return () => clearInterval(timer);
  }, []);
  return Date.now();
}

/** Whether a panel may no longer be true. */
export function isStale({ readMs, staleMs, error }: Panel<unknown>, nowMs: number): boolean {
  return error !== undefined || readMs === undefined || nowMs - readMs > staleMs;
}
