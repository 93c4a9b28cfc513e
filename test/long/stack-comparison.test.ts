import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { appImages } from "../support/app-images.ts";
import type { Outside } from "../support/outside.ts";
import { managersAndWorkers, openRig, type Rig, runShell } from "../support/rig.ts";

const edits = `
services:
  app:
    image: localhost:1/nginx:1
    command: ["sh", "-c", "while :; do hostname >>/journal/writers; sleep 0.2; done"]
    environment: { RELEASE: "\${RELEASE:-1}" }
    stop_grace_period: 1s
    networks: [backnet]
    volumes: ["share:/share", "rows:/rows", "journal:/journal"]
    deploy:
      endpoint_mode: dnsrr
      update_config: { order: "\${ORDER:-stop-first}" }
      placement: { constraints: [node.hostname==mg1] }
networks: { backnet: {} }
volumes:
  share: { driver_opts: { type: none, o: bind, device: "/var/tmp/\${DEVICE:-old}" } }
  rows: { name: "\${ROWS:-shop_rows}" }
  journal:
`;

let rig: Rig;
let folder: string;
let mg1: Outside;
beforeAll(async () => {
  const { nginx } = await appImages();
  rig = await openRig("comparison", managersAndWorkers(1));
  folder = path.resolve(rig.state, "../..");
  const up = await rig.up();
  expect(up.code, up.stderr).toBe(0);
  await sh(0, `belt push --input ${nginx}`);
  mg1 = await rig.machine("mg1");
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

/** Runs a line as users type it, and gives its output in one line. */
async function sh(code: number, line: string): Promise<string> {
  const ended = await runShell(folder, line);
  expect(ended.code, `${line}\n${ended.output}`).toBe(code);
  return ended.output.replace(/\s+/g, " ").trim();
}

const write = (name: string, text: string) => writeFile(path.join(folder, name), text);
const stack = (name: string, services: object, rest = {}) =>
  write(`${name}.yml`, JSON.stringify({ services, ...rest }));
const deploy = (code: number, name: string, variables = "") =>
  sh(code, `${variables} belt stack deploy -c ${name}.yml ${name}`);
const suggestedName = (output: string) => /"name: (\w+)"/.exec(output)?.[1];
const idle = (rest = {}) => ({ image: "localhost:1/nginx:1", command: "sleep 1d", stop_grace_period: "0s", ...rest });
const on = (node: string) => ({ placement: { constraints: [`node.hostname==${node}`] } });

it("refuses another device, and warns of a renamed volume and a second writer", async () => {
  await mg1.script("mkdir -p /var/tmp/old /var/tmp/new; echo new >/var/tmp/new/mark");
  await write("shop.yml", edits);
  expect(await deploy(0, "shop")).not.toContain("warning");
  await sh(0, "belt exec shop_app -- dd if=/dev/urandom of=/rows/table bs=1M count=2");
  expect(await deploy(0, "shop")).toContain("matches its files");

  const size = /volume shop_rows \(2\.\d MiB\) on mg1/;
  expect(await sh(0, "ROWS=shop_other belt stack diff -c shop.yml shop")).toMatch(size);
  expect(await deploy(0, "shop", "ROWS=shop_other")).toMatch(size);
  await sh(0, "belt stack rollback shop && belt exec shop_app -- test -s /rows/table");

  const refusal = await deploy(2, "shop", "DEVICE=new");
  expect(refusal).toMatch(/volume shop_share on mg1 differs.*device is \/var\/tmp\/old, not \/var\/tmp\/new/);
  const renamed = edits.replace("share: {", `share: { name: ${suggestedName(refusal)},`);
  await write("shop.yml", renamed.replace("deploy:", "deploy:\n      labels: [belt.move=stop-first]"));
  expect(await deploy(4, "shop", "DEVICE=new RELEASE=2 ORDER=start-first")).toContain("volume shop_journal");
  await write("shop.yml", renamed);
  expect(await deploy(0, "shop", "DEVICE=new RELEASE=2 ORDER=start-first")).toContain("two of its tasks may write");
  expect(await sh(0, "belt exec shop_app -- cat /share/mark")).toBe("new");
  await sh(0, "belt stack rm shop --yes");
});

it("compares networks, and each way out leads to the network of the files", async () => {
  const net = (back: object) => stack("net", { web: idle({ networks: ["back"] }) }, { networks: { back } });
  const first = { attachable: true, labels: { team: "a" }, ipam: { config: [{ subnet: "10.77.0.0/24" }] } };
  const isInternal = (name: string) => sh(0, `belt docker network inspect -f '{{.Internal}}' ${name}`);
  await net({ ...first, driver_opts: { "com.docker.network.driver.mtu": "1300" } });
  await deploy(0, "net");
  expect(await deploy(0, "net")).toContain("matches its files");
  await net({ ...first, internal: true });
  await sh(0, `${/belt stack rm net/.exec(await deploy(2, "net"))} --yes`);
  await deploy(0, "net");
  expect(await isInternal("net_back")).toBe("true");
  await net({});
  await net({ name: suggestedName(await deploy(2, "net")) });
  await sh(0, `${/belt docker network rm \w+/.exec(await deploy(0, "net"))}`);
  expect(await isInternal("net_back_2")).toBe("false");

  await mg1.run("docker", "network", "create", "outer");
  await net({ external: true, name: "outer" });
  await sh(0, `${/belt docker network rm .* --attachable outer/.exec(await deploy(2, "net"))}`);
  await deploy(0, "net");
  await sh(0, "belt stack rm net --yes");
});

it("refuses what the engine would, before any change, and passes ports along", async () => {
  const host = { target: 80, published: 8080, mode: "host" };
  await stack("first", {
    a: idle({ ports: [host] }),
    b: idle({ ports: ["8081:80"] }),
    c: idle({ ports: ["8082:80"] }),
  });
  await deploy(0, "first");
  for (const [last, engines] of [
    [idle({ ports: ["8080:80"] }), "already in use"],
    [idle({ ports: ["8090:80"], deploy: { endpoint_mode: "dnsrr" } }), "dnsrr"],
    [idle({ ports: ["8080:81", { ...host, target: 82 }] }), "duplicate"],
    [idle({ deploy: { mode: "replicated-job", update_config: { delay: "1s" } } }), "update config"],
    [idle({ networks: ["plain"] }), "cannot be used with services"],
  ] as const) {
    await stack("second", { last }, { networks: { plain: { driver: "bridge" } } });
    await deploy(2, "second");
    expect(await sh(0, "belt docker service ls -q -f name=second")).toBe("");
    expect(await sh(1, "belt docker stack deploy --resolve-image never -c second.yml second")).toContain(engines);
    await sh(0, "belt stack rm second --yes");
  }
  await stack("first", {
    a: idle({ ports: ["8081:80"] }),
    b: idle({ ports: ["8082:80"] }),
    c: idle({ ports: ["8083:80"] }),
  });
  await deploy(0, "first");
  await sh(0, "belt stack rm first --yes");
});

it("has what is missing made on its node, runs a task there, and rolls back after a scale", async () => {
  const db = (release: number, deploy: object) =>
    stack(
      "kept",
      {
        db: idle({ volumes: ["rows:/rows"], deploy }),
        web: idle({ volumes: ["/srv/site:/site:ro"], environment: { RELEASE: release }, deploy: on("node1") }),
      },
      { volumes: { rows: { external: true } } },
    );
  await db(1, on("node1"));
  await deploy(1, "kept");
  const fixes =
    (await sh(0, "belt stack diff -c kept.yml kept")).match(/belt ssh .*? (?:create rows|\/srv\/site)/g) ?? [];
  expect(fixes).toHaveLength(2);
  for (const fix of fixes) await sh(0, fix);
  await deploy(0, "kept");
  await sh(0, "belt exec kept_db -- sh -c 'echo 42 >/rows/answer'");
  await db(2, {});
  await deploy(0, "kept");
  const read = "belt run kept_db -- cat /rows/answer";
  expect(await sh(0, read)).toMatch(/Running on node1.* 42$/);
  await sh(0, "belt docker service scale --detach kept_db=0");
  expect(await sh(0, read)).toMatch(/Running on node1.* 42$/);
  expect(await sh(0, "belt stack rollback kept")).toMatch(
    /kept_db: deploy.replicas 0 → 1.*kept_web: environment.RELEASE/,
  );
  expect(await sh(0, "belt exec kept_web -- sh -c 'echo $RELEASE'")).toBe("1");
});
