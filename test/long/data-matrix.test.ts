import { expect, it } from "vitest";
import { arrange, changeNode1, commands, groups, kinds } from "../support/data-cases.ts";
import { openInWorld } from "../support/in-world.ts";

/** Who has the mount. */
const owners = ["task", "disposable task", "stopped task", "service at 0", "container", "stopped container", "nobody"];
const machines = ["running", "stopped", "unreachable", "gone"];
const destroying = ["rm", "scale", "up, removing", "up, replacing"];

/** Every kind and owner on a machine that answers; on the others, what is there makes no difference. */
const cases = machines.flatMap((machine) =>
  Object.keys(kinds)
    .filter((kind) => machine === "running" || kind === "a bind mount" || kind === "an empty volume")
    .flatMap((kind) => owners.map((owner) => ({ machine, kind, owner })))
    .filter(({ owner }) => machine === "running" || owner === "task" || owner === "nobody"),
);

/** What a command must say; nothing if it must go through. */
function expected(command: string, { machine, kind, owner }: (typeof cases)[number]): RegExp | undefined {
  const { named, size = "2.0 MiB" } = kinds[kind];
  const isAtRisk = destroying.includes(command) || command === "down" || owner === "task";
  if (machine === "gone" || !isAtRisk) return undefined;
  if (machine !== "running")
    return /unknown whether node1 holds data|node1 could not be checked|"unreachable":\["node1"\]/;
  // Nothing tells of a folder that no container and no service mounts.
  if (!named || owner === "disposable task" || (owner === "nobody" && named.startsWith("bind"))) return undefined;
  if (command === "rebalance") return new RegExp(`db is not rebalanced: it keeps data on node1: ${named}`);
  const isOrphan = owner === "nobody" || (owner === "service at 0" && named.startsWith("anonymous"));
  const who = isOrphan ? "" : `${owner.includes("container") ? "container" : "service"} db, `;
  const use = owner === "task" || owner === "container" ? "" : "not in use, ";
  return new RegExp(`${named}( at /d|\\w{52})? \\(${who}${use}${size}\\)`);
}

/** Commands that need the machine itself, or that leave one alone that is off. */
const needsMachine = (command: string, machine: string): boolean =>
  machine !== "running" &&
  !destroying.includes(command) &&
  command !== "down" &&
  (machine !== "unreachable" || !["evacuate", "restart", "rebalance"].includes(command));

it.for(Object.keys(commands))("%s: kinds of mount × states of service and machine", async (command) => {
  for (const one of cases) {
    const { machine, kind, owner } = one;
    if (needsMachine(command, machine) || (command === "rm" && machine === "gone")) continue;
    // All commands share one judgement: for the others, each kind runs once, and each owner has the three plain kinds.
    if (command !== "rm" && owner !== "task" && !Object.keys(kinds).slice(0, 3).includes(kind)) continue;
    await using all = await openInWorld(groups, { hasPower: true, resizeRestarts: true });
    await all.up();
    const title = `${kind} of ${owner}, machine ${machine}`;
    const refusal = expected(command, one);
    arrange(all, kinds[kind], owner);
    if (machine === "unreachable") changeNode1(all, () => ({ isSilent: true }));
    if (machine === "stopped")
      changeNode1(all, (before) => ({ machine: { ...before.machine, state: { kind: "stopped" } } }));
    if (machine === "gone") all.change(({ machines: { node1: _, ...machines } }) => ({ machines, tasks: [] }));
    const [ledger, events] = [all.world().ledger.length, all.events.length];
    const result = await commands[command](all).catch((error) => error);
    const news = all.world().ledger.slice(ledger);
    if (command === "down") {
      if (refusal) expect(JSON.stringify(result), title).toMatch(refusal);
      else expect(result, title).toEqual({ kind: "known", volumes: [], unreachable: [] });
    } else if (command === "rebalance") {
      if (refusal) expect(JSON.stringify(all.events.slice(events)), title).toMatch(refusal);
      expect(news.includes("update service db"), title).toBe(!refusal && ["task", "disposable task"].includes(owner));
    } else if (refusal) {
      expect(result, title).toMatchObject({ code: "guard.data", message: expect.stringMatching(refusal) });
      expect(news, title).toEqual([]);
    } else {
      expect(result, title).toMatchObject({ failures: [] });
    }
  }
});
