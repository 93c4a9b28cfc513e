import type { SwarmService } from "../engine.ts";

/** The part of a service that tells whether its tasks run. */
type Running = Pick<SwarmService, "id" | "name" | "isReplicated" | "isGlobal" | "running" | "desired">;

/** A service that runs fewer tasks than it should. */
export interface Lack {
  readonly id: string;
  readonly name: string;
  readonly running: number;
  readonly should: number;
}

/** The services that run fewer tasks than before. Those that were scaled down or removed since do not count, nor do jobs. */
export function lackingSince(before: readonly Running[], now: readonly Running[]): readonly Lack[] {
  const ran = new Map(before.map(({ id, running }) => [id, running]));
  return now.flatMap(({ id, name, isReplicated, isGlobal, running, desired }) => {
    const had = ran.get(id) ?? 0;
    const should = isReplicated ? Math.min(had, desired) : isGlobal ? had : 0;
    return running < should ? [{ id, name, running, should }] : [];
  });
}

/** Such as `web runs 1 of 2 tasks, db runs 0 of 1 tasks`. */
export function lackText(lacks: readonly Lack[]): string {
  return lacks.map(({ name, running, should }) => `${name} runs ${running} of ${should} tasks`).join(", ");
}
