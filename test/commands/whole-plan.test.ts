import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import "../../src/core/hosts/repairs.ts"; // virtual time does not wait for code that is being loaded
import { withExec } from "../../src/core/hosts/read-ahead.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { changeWorld } from "../support/world/state.ts";

const ssd = "role: worker, machines: db1, labels: { disk: ssd }";
let folder: Awaited<ReturnType<typeof temporaryFolder>>;
let clock: JumpingClock;

const describeDb = (db?: string) =>
  writeFile(
    path.join(folder.path, "cluster.yml"),
    `version: 1
name: whole
provider: world
engine: { install: never, api: "off" }
host: { files: [{ path: /etc/motd, content: hello }] }
groups:
  managers: { role: manager, machines: mg1 }
${db ? `  db: { ${db} }` : ""}
`,
  );

async function belt(line: string, options = {}): Promise<string> {
  const { code, output } = await runInProcess(folder.path, line.split(" "), {
    clock,
    traits: { hasPower: true },
    ...options,
  });
  expect(code, output).toBe(0);
  return output;
}

beforeEach(async () => {
  [folder, clock] = [await temporaryFolder(), new JumpingClock(Date.now())];
  await mkdir(path.join(folder.path, ".belt"));
  await describeDb(ssd);
  await belt("up --yes");
  const constraints = ["node.labels.disk==ssd", "node.role==worker"];
  changeWorld(folder.path, () => ({ tasks: [{ on: "db1", service: "db", constraints }] }));
});
afterEach(() => folder[Symbol.asyncDispose]());

const stuck = "cannot move its task from db1: no remaining node satisfies";

it("plan and up name a service that loses its node, unless another node comes for it", async () => {
  for (const db of [
    undefined,
    ssd.replace("ssd", "hdd"),
    ssd.replace("worker", "manager"),
    `${ssd}, availability: drain`,
  ]) {
    await describeDb(db);
    expect(await belt("plan"), db).toMatch(new RegExp(`moves-work.*${stuck}`, "s"));
  }
  for (const db of [ssd.replace("db1", "db2"), ssd.replace("ssd", "ssd, rack: a")]) {
    await describeDb(db);
    expect(await belt("plan"), db).not.toContain("the service");
  }
  await describeDb(`${ssd}, availability: drain`);
  expect(await belt("up --yes")).toMatch(new RegExp(`${stuck}.*should be drain`, "s"));
});

it.for(["stop", "evacuate"])("%s names it too", async (command) => {
  expect(await belt(`${command} db1 --yes`)).toContain(`Service db ${stuck}`);
});

it("up shows that it undoes an edit by hand, which plan does not claim to have checked", async () => {
  const edit = () =>
    changeWorld(folder.path, ({ machines }) => ({
      machines: { ...machines, db1: { ...machines.db1, files: { ...machines.db1.files, "/etc/motd": btoa("mine") } } },
    }));
  edit();
  const [, fix] = /were not checked.*: belt (.*)/.exec(await belt("plan --out plan.json"));
  for (const line of [fix, "up"]) expect(await belt(line)).toMatch(/tune +db1 .*write \/etc\/motd/);
  edit();
  expect(await belt("up --plan plan.json")).toContain("needs belt to write /etc/motd");
  expect(await belt(fix)).toContain("No changes: everything matches");
});

it("up without changes reads the files of each host once", async () => {
  const calls = [];
  const link =
    (connect) =>
    async (...where) => {
      const connection = await connect(...where);
      return withExec(connection, (argv, options) => {
        calls.push(String(options.stdin));
        return connection.exec(argv, options);
      });
    };
  await belt("up", { link });
  expect(calls.filter((call) => call.includes("host.files"))).toHaveLength(2);
});

it("plan names a published port that the hosts' new firewall closes", async () => {
  const Ports = [{ Protocol: "tcp", PublishedPort: 5432, TargetPort: 5432, PublishMode: "host" }];
  changeWorld(folder.path, ({ services }) => ({
    services: { "id-db": { version: 2, spec: { ...services["id-db"].spec, EndpointSpec: { Ports } } } },
  }));
  const planWith = async (group) => {
    await describeDb(ssd);
    const rules = `firewall: { operators: [192.0.2.1/32], publish: [{ ports: [5432], from: any, groups: [${group}] }] }\n`;
    await writeFile(path.join(folder.path, "cluster.yml"), rules, { flag: "a" });
    return await belt("plan", { traits: { firewall: "host" } });
  };
  expect(await planWith("managers")).toMatch(
    /cuts-traffic.*publishes 5432\/tcp, which the new firewall rules do not open/s,
  );
  expect(await planWith("db")).not.toContain("cuts-traffic");
});
