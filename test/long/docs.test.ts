import { readFileSync } from "node:fs";
import path from "node:path";
import { afterAll, beforeAll, expect, vi } from "vitest";
import { systemClock } from "../../src/util/async/clock.ts";
import { type AllFakes, startAllFakes } from "../support/clouds/all-fakes.ts";
import { openGivenHosts } from "../support/given-hosts.ts";
import { blocksOf } from "../support/page-blocks.ts";
import { describePage, type Page } from "../support/pages.ts";
import { temporaryFolder } from "../support/temporary.ts";

/** The clouds here are fakes with no machines behind them. */
const onlyPlanned = { "belt up": "belt up --dry-run" };

const up = ["belt up --yes"];

/** The commands with which docs/tasks.md starts the service `web`. */
const runService =
  blocksOf(readFileSync(path.join(import.meta.dirname, "../../docs/tasks.md"), "utf8")).at(0)?.commands ?? [];

const pages: readonly Page[] = [
  {
    file: "docs/install.md",
    before: ["belt cluster new --provider local mine"],
    instead: {
      // test/e2e/binary.test.ts builds these two.
      "npm run build:binary && install release/out/belt-linux-x64 /usr/local/bin/belt": "true",
      "npm run build:deb && apt-get install ./release/out/beltkit_*.deb": "true",
      "node_modules/.bin/node src/bin.ts version": "belt version",
      "belt down NAME": "belt down mine --yes",
    },
  },
  { file: "docs/quick-start.md" },
  { file: "docs/providers/local.md" },
  { file: "docs/providers/ssh.md", open: existingHosts },
  { file: "docs/providers/aws.md", instead: onlyPlanned },
  { file: "docs/providers/azure.md", instead: onlyPlanned },
  { file: "docs/providers/digitalocean.md", instead: onlyPlanned },
  { file: "docs/providers/hetzner.md", instead: onlyPlanned },
  { file: "docs/providers/openstack.md", instead: onlyPlanned },
  { file: "docs/plugins.md" },
  { file: "docs/cluster-files.md", before: up },
  { file: "docs/images.md", before: up },
  {
    file: "docs/tasks.md",
    before: [
      ...up,
      "tar -C / -c bin/busybox | belt --host node1 docker import - localhost:1/box",
      "belt docker service create -q --name shop_db --constraint node.hostname==node1 --no-resolve-image localhost:1/box /bin/busybox httpd -f -p 5432",
    ],
    instead: {
      // The command runs until Ctrl-C, or until its service is removed.
      "belt forward shop_db 15432:5432":
        "belt forward shop_db 15432:5432 | { read -r line && echo $line && belt docker service rm shop_db; }",
    },
  },
  { file: "docs/health.md", before: up },
  { file: "docs/maintenance.md", before: [...up, ...runService] },
  { file: "docs/rollouts.md", before: up },
  { file: "docs/scaling.md", before: up },
  { file: "docs/troubleshooting.md", before: up },
  { file: "docs/operators.md", before: up },
  { file: "docs/rotation.md", before: up },
  {
    file: "docs/pipelines.md",
    before: up,
    instead: {
      // A pipeline has a folder of its own.
      "belt import ci.age":
        "belt cluster config >next.yml && mkdir -p ci/.belt && mv next.yml ci/cluster.yml && cp ci.age ci && cd ci && BELT_PASSPHRASE='correct horse battery staple' belt import ci.age",
      // test/commands/pipelines.test.ts deploys it.
      "belt stack deploy -c stack.yml shop": "belt stack ls",
    },
  },
  { file: "docs/host-settings.md" },
  { file: "docs/migration.md" },
];

let folder: Awaited<ReturnType<typeof temporaryFolder>>;
let clouds: AllFakes;
beforeAll(async () => {
  folder = await temporaryFolder();
  clouds = await startAllFakes(systemClock, folder.path);
  Object.assign(process.env, clouds.env, {
    OPERATORS: "203.0.113.7/32",
    PROXY_URL: "http://me:pass@192.0.2.1",
    DOCKER_CONFIG: path.join(folder.path, "docker"), // contexts are kept there
  });
});
afterAll(async () => {
  const changes = clouds.changes();
  await clouds[Symbol.asyncDispose]();
  await folder[Symbol.asyncDispose]();
  expect(changes).toEqual([]);
});

for (const page of pages) await describePage(page);

/** Two hosts, and an SSH configuration that leads the addresses in the pages to them. */
async function existingHosts(): Promise<AsyncDisposable> {
  const names = { "203.0.113.11": "alpha", "203.0.113.12": "beta" };
  const hosts = await openGivenHosts(Object.values(names), "debian-13-docker", { isUniform: true }); // the page logs in as root
  const entries = Object.entries(names).map(([address, host]) => {
    const machine = hosts.machines.find(({ name }) => name === host);
    return `Host ${address}\n  HostName ${machine?.privateAddress}`;
  });
  await hosts.own.configure(entries.join("\n"));
  vi.stubEnv("PATH", hosts.own.env["PATH"]);
  return {
    [Symbol.asyncDispose]: async () => {
      vi.unstubAllEnvs();
      await hosts[Symbol.asyncDispose]();
    },
  };
}
