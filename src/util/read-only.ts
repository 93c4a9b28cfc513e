/**
 * The read-only scope of a dry run. It follows the asynchronous calls, so code in between cannot forget to pass it on: whatever writes a
 * file, calls an engine or a provider, or runs a command asks here first.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import path from "node:path";
import { BeltError } from "./errors.ts";

interface Scope {
  readonly stop: AbortController;
  readonly temporaryFolders: string[];
  readonly failures: BeltError[];
  readonly isInspecting: boolean;
}

const scopes = new AsyncLocalStorage<Scope | undefined>();

/** Runs work that must change nothing. Its first attempt throws, and also aborts `stop`, because the work may catch the error. */
export function readOnly<T>(stop: AbortController, work: () => T): T {
  return scopes.run({ stop, temporaryFolders: [], failures: [], isInspecting: false }, work);
}

/** Whether this is a dry run. Locks and bookkeeping are then skipped, since they come before a command's refusals. */
export function isReadOnly(): boolean {
  return scopes.getStore() !== undefined;
}

/**
 * Ends a dry run as Ctrl-C would. The error's cause is the first failure that the run has met, if any.
 *
 * @param change what comes next, such as "write cluster.yml".
 */
export function guardChange(change: string): void {
  const scope = scopes.getStore();
  if (!scope) return;
  const message = `the dry run ended before it could ${change}`;
  scope.stop.abort(new BeltError("interrupted", message, { cause: scope.failures[0] }));
  scope.stop.signal.throwIfAborted();
}

/** Remembers a failure after which the command goes on, so that a later change does not make its dry run pass. */
export function noteFailure(error: BeltError): void {
  scopes.getStore()?.failures.push(error);
}

/** {@link guardChange} for a path on this host, unless it is in one of the run's own temporary folders. */
export function guardWrite(file: string): void {
  const isWithin = (folder: string): boolean => (path.resolve(file) + path.sep).startsWith(folder + path.sep);
  if (!scopes.getStore()?.temporaryFolders.some(isWithin)) guardChange(`write ${file}`);
}

/** Lets a dry run write to a temporary folder that it has just created. */
export function allowWritesIn(folder: string): void {
  scopes.getStore()?.temporaryFolders.push(path.resolve(folder));
}

/** {@link guardChange} for a program or script. Its effect is unknown, so it counts as a change outside of {@link inspecting}. */
export function guardCommand(change: string): void {
  if (!scopes.getStore()?.isInspecting) guardChange(change);
}

/** Declares that the programs and scripts of this work only read. All other guards still apply. */
export function inspecting<T>(work: () => T): T {
  const scope = scopes.getStore();
  return scope ? scopes.run({ ...scope, isInspecting: true }, work) : work();
}

/** Lifts all guards, for a probe that writes only to what it creates and removes itself. */
export function unguarded<T>(work: () => T): T {
  return isReadOnly() ? scopes.run(undefined, work) : work();
}

/** In a dry run, a view of a plug-in's object in which every method, at any depth, counts as a change unless it is among `reads`. */
export function guardMethods<T>(target: T, reads: readonly PropertyKey[]): T {
  if (!isReadOnly() || typeof target !== "object" || target === null) return target;
  if (Array.isArray(target)) return target.map((one) => guardMethods(one, reads)) as T;
  // A proxy of a frozen object may not replace its members, so this is one of a copy.
  return new Proxy(Object.setPrototypeOf({ ...target }, Object.getPrototypeOf(target)), {
    get: (_, key) => {
      const member: unknown = Reflect.get(target, key);
      if (typeof member !== "function") return guardMethods(member, reads);
      if (reads.includes(key)) return (...args: unknown[]) => inspecting(() => member.apply(target, args));
      return async () => guardChange(`call the provider's ${String(key)}`);
    },
  });
}
