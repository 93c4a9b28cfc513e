import { execFile } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { connect } from "node:http2";
import path from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { must, on, patiently, postgres, pushPostgres } from "../support/database.ts";
import { managersAndWorkers, openRig, type Rig } from "../support/rig.ts";

let rig: Rig;
let release = 0;

async function deploy() {
  const agent = {
    image: postgres,
    command: `sleep ${++release}d`,
    stop_signal: "SIGKILL",
    deploy: { mode: "global" },
  };
  await writeFile(path.resolve(rig.state, "../../all.yml"), JSON.stringify({ version: "3.8", services: { agent } }));
  return await rig.belt(..."stack deploy -c all.yml --resolve-image never all".split(" "));
}

const nodeIds = async () => (await on(rig, "mg1", "docker node ls -q")).trim().split("\n");

/** The first request of a join, whose answer an engine on a busy host does not wait for. Returns the id of the node that it adds. */
async function beginJoin() {
  const before = await nodeIds();
  const token = (await on(rig, "mg1", "docker swarm join-token -q worker")).trim();
  const words = "req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /dev/null -subj /CN=node";
  const { stdout: csr } = await promisify(execFile)("openssl", words.split(" "));
  // swarmkit's IssueNodeCertificateRequest, in the framing of gRPC.
  const field = (number, text) => [
    (number << 3) | 2,
    (text.length & 127) | 128,
    text.length >> 7,
    ...Buffer.from(text),
  ];
  const message = [...field(2, csr), ...field(3, token)];
  const manager = (await rig.list()).find(({ name }) => name === "mg1");
  const session = connect(`https://${manager.privateAddress}:2377`, { rejectUnauthorized: false });
  const request = session.request({
    ":method": "POST",
    ":path": "/docker.swarmkit.v1.NodeCA/IssueNodeCertificate",
    "content-type": "application/grpc",
  });
  request.resume().end(Buffer.from([0, 0, 0, message.length >> 8, message.length & 255, ...message]));
  await once(request, "close");
  session.close();
  const added = (await nodeIds()).filter((id) => !before.includes(id));
  expect(added).toHaveLength(1);
  return added[0];
}

beforeAll(async () => {
  rig = await openRig("slow-join", managersAndWorkers(1));
  await must(rig, "up --yes");
  await pushPostgres(rig);
});
afterAll(() => rig[Symbol.asyncDispose]());

it("up removes the node that a slow join has left, so that a global service deploys", async () => {
  const id = await beginJoin();
  const { code, stderr } = await rig.belt("up", "--yes");
  expect(code, stderr).toBe(0);
  expect(stderr).toContain(`removed the node ${id}`);
  expect(await nodeIds()).toHaveLength(2);
  expect(await deploy()).toMatchObject({ code: 0 });
});

it("an update that waits for such a node names it, up leaves it, and the printed fix helps", async () => {
  const id = await beginJoin();
  const failed = await deploy();
  expect(failed.code).toBe(1);
  expect(failed.stderr).toContain(`all_agent.${id}: a task waits for the node ${id}`);
  expect(failed.stderr).toContain(`belt docker node rm ${id}`);

  expect((await rig.belt("up", "--yes")).stderr).toContain(`kept the node ${id}`);
  expect(await nodeIds()).toContain(id);

  const fixes = async () => JSON.parse((await rig.belt("status", "--json")).stdout).conditions.map(({ fix }) => fix);
  await expect.poll(fixes, patiently).toEqual([expect.stringContaining(id)]);
  await must(rig, (await fixes())[0].split(": ").at(-1));
  expect(await deploy()).toMatchObject({ code: 0 });
  await must(rig, "status --check");
});
