import { expect, it } from "vitest";
import { setRole } from "../../../src/ops/membership/set-role.ts";
import type { Engine } from "../../../src/swarm/engine.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { engineThat } from "../../support/step-context.ts";
import { aManagerNode } from "../../support/world.ts";

const signal = AbortSignal.timeout(60_000);

/** A manager that changes the node itself so often before an update arrives. */
function busyManager(times: number): Pick<Engine, "name" | "nodes"> & { readonly asked: readonly number[] } {
  const asked: number[] = [];
  let version = 1;
  const { name, nodes } = engineThat({});
  const get: Engine["nodes"]["get"] = async () => aManagerNode("mg1", { version });
  const update: Engine["nodes"]["update"] = async (node) => {
    asked.push(node.version);
    version += 1;
    if (asked.length <= times) throw new BeltError("engine.conflict", "update out of sequence");
  };
  return { name, asked, nodes: { ...nodes, get, update } };
}

it("gives a node its role although the swarm changes the node meanwhile, each time from what it is then", async () => {
  const manager = busyManager(2);
  await setRole(manager, "n-mg1", "worker", signal);
  expect(manager.asked).toEqual([1, 2, 3]);
});

it("changes nothing on a node that has its role, and gives up if others keep changing it", async () => {
  const manager = busyManager(100);
  await setRole(manager, "n-mg1", "manager", signal);
  expect(manager.asked).toEqual([]);
  await expect(setRole(manager, "n-mg1", "worker", signal)).rejects.toMatchObject({ code: "engine.conflict" });
});
