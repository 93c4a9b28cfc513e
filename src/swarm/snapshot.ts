import { bytesAt, fieldsOf } from "../util/text/protobuf.ts";
import type { SwarmItem } from "./inventory.ts";
import { openRaftRecord } from "./node-key.ts";

/** Where each kind is in a snapshot's store, and the path to its name. Source: swarmkit, api/snapshot.proto and api/objects.proto. */
const stored = [
  { kind: "service", field: 2, name: [3, 1, 1] },
  { kind: "secret", field: 6, name: [3, 1, 1] },
  { kind: "config", field: 9, name: [3, 1, 1] },
  { kind: "network", field: 3, name: [3, 1, 1] },
  { kind: "node", field: 1, name: [4, 1] },
] as const;

/**
 * What a manager's snapshot file holds, as the engine's API would list it.
 *
 * @param nodeKey the file `swarm-node.key`, not locked.
 * @returns `undefined` if that does not open it.
 */
export async function itemsInSnapshot(file: Buffer, nodeKey: string): Promise<readonly SwarmItem[] | undefined> {
  const snapshot = await openRaftRecord(nodeKey, bytesAt(file, 2, 1));
  if (!snapshot) return undefined;
  const store = fieldsOf(bytesAt(snapshot, 3)).bytes;
  return stored.flatMap(({ kind, field, name: path }) =>
    (store.get(field) ?? []).flatMap((object) => {
      const name = bytesAt(object, ...path).toString();
      // The API hides the networks that every engine has, and services that run plug-ins.
      if (kind === "network" && (name === "bridge" || name === "host")) return [];
      if (kind === "service" && bytesAt(object, 3, 2, 10).length > 0) return [];
      return [{ kind, id: bytesAt(object, 1).toString(), name }];
    }),
  );
}
