import { afterAll, beforeAll, expect, it } from "vitest";
import { serveDockerRepository } from "../support/docker-repository.ts";
import { endingOf, openRig, type Rig } from "../support/rig.ts";

/** The distribution's engine has a known fault. */
const versions = { distro: "28.2.2", docker: "28.5.2" };
const head = "rollout: { hold: 1s }\ngroups:\n  managers: { role: manager, machines: mg1 }\n";

let rig: Rig;
let repository: Awaited<ReturnType<typeof serveDockerRepository>>;
beforeAll(async () => {
  rig = await openRig("engine-sources", head);
  expect(endingOf(await rig.up())).toBe("done");
  repository = await serveDockerRepository(rig, "mg1", versions);
  await on("mg1", repository.use);
  await on("mg1", "echo hush | docker secret create kept - && docker volume create data");
  await belt("upgrade", "engine", "--to", versions.distro, "--allow-bad-engine", "--yes");
}, 600_000);
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
  await repository?.[Symbol.asyncDispose]();
});

async function belt(...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await rig.belt(...words);
  expect(code, stdout + stderr).toBe(0);
  return stdout + stderr;
}

const on = async (name: string, script: string) => (await (await rig.machine(name)).script(script)).trim();

/** The engine that runs on a machine, and the packages that are installed and held. */
async function engineOn(name: string): Promise<string> {
  const held = "dpkg -l | awk '/^hi/ { print $2 }'";
  return await on(name, `echo $(docker version -f '{{.Server.Version}}' | cut -d - -f 1) $(${held})`);
}

const fromDocker = `${versions.docker} containerd.io docker-ce docker-ce-cli`;
const stored = "echo $(docker secret ls --format '{{.Name}}') $(docker volume ls -q)";

it("shows the move to Docker's packages without changing apt", async () => {
  const apt = "find /etc/apt -type f | sort | xargs cksum; dpkg -l";
  const before = await on("mg1", apt);
  expect(await belt("upgrade", "engine", "--dry-run")).toContain(`${versions.distro} → ${versions.docker}`);
  expect(await on("mg1", apt)).toBe(before);
});

it("leads from the distribution's faulty engine to Docker's sound one, by the command that status prints", async () => {
  const [, command = ""] = /Docker Engine 28\.2\.2 on mg1: .*To upgrade: belt (.*)/.exec(await belt("status")) ?? [];
  await belt(...command.split(" "), "--yes");
  expect(await engineOn("mg1")).toBe(fromDocker);
  expect(await on("mg1", stored)).toBe("kept data");
  expect(await belt("status")).not.toContain("Docker Engine");
  await belt("plan", "--detailed-exit-code");
});

it("goes back to the distribution's packages with rollout undo, and forth again", async () => {
  await belt("rollout", "undo", "--yes");
  expect(await engineOn("mg1")).toBe(`${versions.distro} docker-cli docker.io`);
  expect(await on("mg1", stored)).toBe("kept data");
  await belt("upgrade", "engine", "--yes");
  expect(await engineOn("mg1")).toBe(fromDocker);
});

it("gives a machine without an engine the cluster's", async () => {
  const hook = `host: { hooks: { afterReach: ${JSON.stringify(`[ -e /usr/local/bin/gpg ] && exit\n${repository.use}`)} } }\n`;
  await rig.describe(`${hook}${head}  workers: { role: worker, image: debian-13, machines: node1 }\n`);
  expect(await belt("plan")).toContain(`get Docker Engine ${versions.docker}.`);
  await belt("up", "--yes");
  expect(await engineOn("node1")).toBe(fromDocker);
});
