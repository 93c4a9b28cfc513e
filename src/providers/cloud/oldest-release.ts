import type { Machine } from "../provider.ts";

/** The {@link Machine.release} of the oldest machine that has one. */
export function oldestRelease(machines: readonly Machine[]): string | undefined {
  const named = machines.filter(({ release }) => release !== undefined);
  return named.sort((left, right) => left.createdAt.localeCompare(right.createdAt))[0]?.release;
}
