import { writeFile } from "node:fs/promises";
import path from "node:path";
import { Document, parse, stringify } from "yaml";
import type { TestOptions } from "./options.ts";
import type { Site } from "./site.ts";

/** Where a worker has its disk. */
export const mount = "/srv/cloud-test";

/** The least that all clouds offer. */
export const diskGiB = 10;

/** The workers of the cluster file at one stage of the test. */
export interface Workers {
  readonly machines: string;
  readonly size?: string | undefined;
}

/** Writes `cluster.yml`: one manager, these workers with a disk each, and a balancer in front of them. */
export async function writeClusterFile(site: Site, options: TestOptions, workers: Workers): Promise<void> {
  const { plugin, operators } = options;
  const file = {
    version: 1,
    name: site.name,
    provider: plugin.name,
    [plugin.name]: blockOf(options),
    firewall: { operators },
    balancer: { groups: ["workers"], ports: [80], drain: "5s", ...(!plugin.balances && { on: "edge" }) },
    rollout: { surge: 0, hold: "5s" },
    groups: {
      managers: { role: "manager", machines: "mg1" },
      workers: { role: "worker", ...workers, disks: { data: { size: diskGiB, mount } } },
      ...(!plugin.balances && { edge: { role: "none", machines: "lb1" } }),
    },
  };
  await writeFile(path.join(site.folder, "cluster.yml"), stringify(file));
}

/** Writes `stack.yml`: on each worker, a web server that answers with `word` and the name of its node. */
export async function writeStackFile({ folder }: Site, image: string, word: string): Promise<void> {
  const web = {
    image,
    entrypoint: ["sh", "-c"],
    command: ['busybox mkdir -p /www && echo "$$ANSWER" >/www/index.html && exec busybox httpd -f -p 80 -h /www'],
    environment: { ANSWER: `${word} {{.Node.Hostname}}` },
    stop_signal: "SIGKILL", // as process 1, httpd ignores SIGTERM
    // Without the routing mesh, an answer tells which target the balancer chose.
    ports: [{ target: 80, published: 80, mode: "host" }],
    deploy: { mode: "global", endpoint_mode: "dnsrr", placement: { constraints: ["node.role == worker"] } },
  };
  await writeFile(path.join(folder, "stack.yml"), stringify({ version: "3.8", services: { web } }));
}

/** A size other than the first machines', which makes `belt up` replace a worker; `undefined` if none is known. */
export function nextSizeOf(options: TestOptions): string | undefined {
  const { plugin, nextSize } = options;
  if (nextSize !== undefined) return nextSize;
  const first = plugin.describe(blockOf(options)).defaultSize;
  return [usualSize(options), ...(plugin.defaultFallbacks ?? [])].find((size) => size !== "" && size !== first);
}

/** The provider's block: the user's keys, and a size of 1 GB where that is less than the default. */
export function blockOf(options: Pick<TestOptions, "plugin" | "sets">): unknown {
  const small = options.plugin.sizeOf?.("1gb") ?? "1gb";
  // A cluster that names a size gets no fallback sizes, so the default is left unnamed.
  const isSmaller = small !== "1gb" && small !== usualSize(options);
  return withSets(isSmaller ? { size: small } : {}, options.sets);
}

function usualSize({ plugin, sets }: Pick<TestOptions, "plugin" | "sets">): string {
  const others = sets.filter(([key]) => key !== "size");
  return plugin.describe(withSets({}, others)).defaultSize;
}

function withSets(defaults: object, sets: TestOptions["sets"]): unknown {
  const block = new Document(defaults);
  for (const [key, value] of sets) block.setIn(key.split("."), parse(value) ?? value);
  return block.toJS();
}
