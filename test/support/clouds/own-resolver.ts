import { appendFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";

/** Host names for a program that must not ask any name server. */
export interface OwnResolver {
  /** The words before a command that let it know these names and no others. Needs root. */
  readonly prefix: readonly string[];
  /** Adds a name, also for a program that already runs. */
  add(name: string, address: string): void;
}

/** Keeps the files of a resolver in a folder. They replace the host's in a mount namespace that ends with the command. */
export async function ownResolver(folder: string): Promise<OwnResolver> {
  const [hosts, order] = [path.join(folder, "hosts"), path.join(folder, "nsswitch.conf")];
  await writeFile(hosts, "127.0.0.1 localhost\n");
  await writeFile(order, "passwd: files\ngroup: files\nhosts: files\n");
  const script = 'mount --bind "$1" /etc/hosts && mount --bind "$2" /etc/nsswitch.conf && shift 2 && exec "$@"';
  const known = new Set<string>();
  return {
    prefix: ["unshare", "--mount", "--propagation", "slave", "sh", "-c", script, "sh", hosts, order],
    add: (name, address) => {
      if (!known.has(name)) appendFileSync(hosts, `${address} ${name}\n`);
      known.add(name);
    },
  };
}
