import path from "node:path";
import { z } from "zod";
import { Mutex } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { readTextIfThere, removePath, writeFileAtomic } from "../../util/fs/files.ts";
import { namePattern } from "../../util/text/names.ts";

/** What OpenSSH accepts as a host, user or jump host: not an option, and nothing that a shell could interpret. */
const sshArgument = z.string().regex(/^(?![-.])[^\s\p{C}'"`$;&<>|(){}]+$/u);

const hostSchema = z.object({
  name: z.string().regex(namePattern),
  group: z.string(),
  id: z.string(),
  clusterId: z.string(),
  clusterName: z.string(),
  createdAt: z.string(),
  specHash: z.string(),
  /** The address in the file when the host was adopted, in case the file no longer lists it. */
  address: sshArgument,
  /** How SSH resolved it: the real address, and the jump hosts. */
  hostname: sshArgument,
  port: z.int().min(1).max(65_535),
  jump: sshArgument.optional(),
  /** The SSH login user. */
  user: sshArgument,
  publicAddress: z.string().optional(),
  privateAddress: z.string().optional(),
  /** `ssh-ed25519 AAAA…` */
  hostKey: z.string(),
  /** The cluster's key was being added or removed, and only the host knows how far that got. */
  pending: z.literal(true).optional(),
});

/** An adopted host. */
export type AdoptedHost = Readonly<z.infer<typeof hostSchema>>;

const schema = z.object({ version: z.literal(1), hosts: z.array(hostSchema) });

/**
 * The hosts that this cluster has adopted, in a file in its folder, so that a host that does not answer now still counts as one
 * of its machines. The markers on the hosts are authoritative; entries lost here come back when the hosts are adopted again.
 */
export interface Memory {
  list(): Promise<readonly AdoptedHost[]>;
  /** Remembers a host, and replaces one with the same name. */
  put(host: AdoptedHost): Promise<void>;
  /** Remembers a host as pending before `work` adds or removes the cluster's key. It is not listed here meanwhile. */
  whilePending(host: AdoptedHost, work: () => Promise<void>): Promise<void>;
  /** No longer lists a pending host that lacks the key. Writes nothing, as readers have no lock: the next change forgets it. */
  dismiss(id: string): void;
  /** Lists a host as another copy of the cluster has adopted it. Like `dismiss`, it writes nothing. */
  renew(now: AdoptedHost): void;
  /** No longer lists a host that another copy has released. Writes nothing either. */
  retire(id: string): void;
  /** Writes what `renew` and `retire` have noted. */
  save(): Promise<void>;
  /** Forgets the host with this id. */
  drop(id: string): Promise<void>;
}

/** Opens the memory in a folder, which is created by the first {@link Memory.put}. */
export function openMemory(folder: string): Memory {
  const file = path.join(folder, "hosts.json");
  const mutex = new Mutex();
  const [busy, dismissed] = [new Set<string>(), new Set<string>()];
  const [renewed, retired] = [new Map<string, AdoptedHost>(), new Set<string>()];
  const read = async (): Promise<readonly AdoptedHost[]> => {
    const stored = parse(file, await readTextIfThere(file)).map((host) => [host.name, host] as const);
    const all = [...new Map([...stored, ...renewed]).values()];
    return all.filter(({ id, pending }) => !retired.has(id) && !(pending && dismissed.has(id)));
  };
  const change = (edit: (hosts: readonly AdoptedHost[]) => readonly AdoptedHost[]): Promise<void> =>
    mutex.run(async () => {
      const hosts = edit(await read());
      if (hosts.length === 0) await removePath(file);
      else await writeFileAtomic(file, `${JSON.stringify({ version: 1, hosts }, undefined, 2)}\n`, 0o600);
      renewed.clear();
      retired.clear();
    });
  const put: Memory["put"] = (host) => change((hosts) => [...hosts.filter(({ name }) => name !== host.name), host]);
  return {
    list: async () => (await read()).filter(({ id }) => !busy.has(id)),
    put,
    whilePending: async (host, work) => {
      busy.add(host.id);
      dismissed.delete(host.id);
      await put({ ...host, pending: true })
        .then(work)
        .finally(() => busy.delete(host.id));
    },
    dismiss: (id) => void dismissed.add(id),
    renew: (host) => void renewed.set(host.name, host),
    retire: (id) => void retired.add(id),
    save: async () => {
      if (renewed.size + retired.size > 0) await change((hosts) => hosts);
    },
    drop: (id) => change((hosts) => hosts.filter((host) => host.id !== id)),
  };
}

function parse(file: string, text: string | undefined): readonly AdoptedHost[] {
  if (text === undefined) return [];
  try {
    return schema.parse(JSON.parse(text)).hosts;
  } catch (cause) {
    throw new BeltError("state.damaged", `${file} is damaged`, {
      hint: "Move the file away, then run belt up: it adopts the hosts again, and they keep their identity in the cluster.",
      cause,
    });
  }
}
