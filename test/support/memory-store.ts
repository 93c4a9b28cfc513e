import { setImmediate } from "node:timers/promises";
import type { JournalLines, Lock, Store } from "../../src/state/store.ts";
import { BeltError } from "../../src/util/errors.ts";
import { bootId, processStartTime } from "../../src/util/process/liveness.ts";

/** Keeps journals, locks and cluster files in this process, by their paths, which are on no disk. */
export function memoryStore(): Store {
  const journals = new Map<string, JournalLines>();
  const locks = new Map<string, Lock>();
  const texts = new Map<string, string>();
  return {
    journal: (path) => {
      const known = journals.get(path) ?? linesInMemory(path);
      journals.set(path, known);
      return known;
    },
    lock: (path, { clock, pid, hostname, username }) => ({
      take: async ({ command, typed, after }) => {
        const [startTime = "", boot] = await Promise.all([processStartTime(pid), bootId()]);
        const other = locks.get(path);
        if (other) throw new BeltError("guard.lock", `${other.holder.command} is changing this cluster`);
        const loss = new AbortController();
        const since = new Date(clock.now()).toISOString();
        const holder = {
          number: after + 1,
          pid,
          startTime,
          boot,
          host: hostname,
          user: username,
          command,
          typed,
          since,
        };
        const lock: Lock = {
          number: holder.number,
          holder,
          lost: loss.signal,
          assertHeld: async () => {
            if (locks.get(path) !== lock) loss.abort(new BeltError("guard.lock", `${command} has lost the lock`));
            loss.signal.throwIfAborted();
          },
          [Symbol.asyncDispose]: async () => {
            if (locks.get(path) === lock) locks.delete(path);
          },
        };
        locks.set(path, lock);
        return lock;
      },
      read: async () => {
        const lock = locks.get(path);
        return lock && { ...lock.holder, beatMs: clock.now(), owner: "alive" };
      },
      break: async () => void locks.delete(path),
    }),
    specs: { read: async (path) => texts.get(path), write: async (path, text) => void texts.set(path, text) },
  };
}

function linesInMemory(name: string): JournalLines {
  let lines: readonly string[] = [];
  return {
    name,
    read: async () => lines,
    append: async (more) => {
      await setImmediate(); // a store takes a moment, in which others go on
      lines = [...lines, ...more];
    },
    replace: async (all) => {
      lines = all;
    },
    remove: async () => {
      lines = [];
    },
  };
}
