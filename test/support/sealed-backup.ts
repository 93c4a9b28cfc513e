import { gzipSync } from "node:zlib";
import type { Backup } from "../../src/state/bundle.ts";

/** The state of a swarm as a backup has it: the names of the files that are looked for, and any text in place of their content. */
export function swarmArchive(content = ""): Buffer {
  return gzipSync(`swarm/certificates/swarm-node.key swarm/certificates/swarm-root-ca.crt swarm/raft/\n${content}`);
}

/** A backup of the cluster `shop` with one manager. */
export function aBackup(change: Partial<Backup["swarm"]> = {}): Backup {
  return {
    version: 3,
    name: "shop",
    id: "abc123",
    swarmId: "s1",
    keys: {},
    knownHosts: "",
    operatorKeys: [],
    clusterFile: "version: 1\nname: shop\nprovider: local\n",
    made: ["mg1"],
    swarm: {
      at: "2026-12-17T06:00:00.000Z",
      machine: "mg1",
      nodeId: "n1",
      address: "10.0.0.1",
      engineVersion: "26.1.5",
      archive: swarmArchive().toString("base64"),
      ...change,
    },
  };
}

/** A place for backups in memory. */
export function memoryPlace() {
  const files = new Map<string, string>();
  return {
    files,
    name: "memory",
    list: async () => [],
    read: async (name: string) => files.get(name) ?? "",
    write: async (name: string, text: string) => void files.set(name, text),
    remove: async (name: string) => void files.delete(name),
  };
}
