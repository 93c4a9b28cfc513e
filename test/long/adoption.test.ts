import { execFileSync } from "node:child_process";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { type GivenHosts, keysOf, loginAt, openGivenHosts } from "../support/given-hosts.ts";
import { type Ended, endingOf, startBelt } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

// `alpha` manages a swarm that was made by hand and advertises loopback. `beta` is in none.
const image = "localhost:1/box:1";

let hosts: GivenHosts;
let folder: Awaited<ReturnType<typeof temporaryFolder>>;

const called = (name: string) => hosts.machines.find((one) => one.name === name) ?? expect.fail(`no host ${name}`);
const address = (name: string): string => called(name).privateAddress ?? "";
const on = async (name: string, line: string): Promise<string> => (await hosts.run(called(name), line)).trim();
const belt = (...words: readonly string[]): Promise<Ended> =>
  startBelt(folder.path, words, {
    env: { BELT_PASSPHRASE: "correct horse battery", PATH: hosts.own.env["PATH"] ?? "" },
  }).ended;
const file = (): string => path.join(folder.path, "cluster.yml");
const withManager = (entry: string) =>
  writeFile(
    file(),
    `version: 1\nname: shop\nprovider: ssh\ngroups:\n  managers: { role: manager, hosts: { mg1: { ${entry} } } }\n`,
  );
const problemsOfPlan = async (): Promise<readonly { readonly what: string; readonly fix: string }[]> =>
  JSON.parse((await belt("plan", "--json")).stdout).findings.filter(({ kind }) => kind === "problem");

beforeAll(async () => {
  hosts = await openGivenHosts(["alpha", "beta"], "debian-13-docker");
  folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  for (const name of ["alpha", "beta"]) await on(name, "systemctl enable --now docker");
  await on("alpha", "docker swarm init --advertise-addr 127.0.0.1");
});
afterAll(async () => {
  await folder[Symbol.asyncDispose]();
  await hosts[Symbol.asyncDispose]();
});

it("adopt and plan say the same of a manager of another swarm", async () => {
  const unlisted = await belt("adopt", loginAt(called("alpha")));
  expect([unlisted.code, unlisted.stdout]).toEqual([0, expect.stringContaining("note: already belongs to a swarm")]);
  await withManager(`${keysOf(called("alpha"))}`);
  const problems = (await problemsOfPlan()).map(({ what, fix }) => `${what} (${fix})`);
  expect(problems).toEqual([expect.stringContaining("mg1 is in another swarm")]);
  for (const host of ["mg1", loginAt(called("alpha"))]) {
    const { code, stdout } = await belt("adopt", host, "--json");
    expect([code, JSON.parse(stdout).hosts[0].obstacles]).toEqual([1, problems]);
  }
});

it.for([
  ["an expired password", "chage --lastday 0 guest", "the password of guest on box has expired"],
  ["an expired account", "chage --expiredate 1 guest", "the account guest has expired"],
  ["the shell nologin", "usermod --shell /usr/sbin/nologin guest", "does not run commands"],
] as const)("a user with %s gets in after the printed command", async ([, fault, words]) => {
  await on(
    "beta",
    `id guest || { useradd -m -p '*' guest && cp -r /root/.ssh /home/guest && chown -R guest /home/guest &&
    echo 'guest ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/guest; } && ${fault}`,
  );
  const adopt = () => belt("adopt", `box=${loginAt({ ...called("beta"), user: "guest" })}`);
  const { stderr } = await adopt();
  expect(stderr).toContain(words);
  await on("beta", /: (sudo .*)/.exec(stderr)?.[1] ?? "false");
  expect((await adopt()).code).toBe(0);
});

it("a host at the end of a tunnel is told its privateAddress, which helps", async () => {
  await hosts.own.configure(
    `Host tunnel\n  HostName 127.0.0.1\n  ProxyJump ${loginAt(called("beta"))}\n  HostKeyAlias [${called("beta").publicAddress}]:2202\n  User deploy\n  Port 2202`,
  );
  await withManager("address: tunnel");
  const [problem] = await problemsOfPlan();
  const [line] = /privateAddress: \S+/.exec(problem?.fix ?? "") ?? [];
  expect(line).toBe(`privateAddress: ${address("beta")}`);
  await withManager(`address: tunnel, ${line}`);
  expect(await problemsOfPlan()).toEqual([]);
});

it("a swarm that advertises loopback takes no worker until the printed commands have run", async () => {
  const tar = await busyboxTar(folder.path);
  const adopted = await belt("adopt", "--swarm", loginAt(called("alpha")), "--name", "shop");
  const [, message = "", command = ""] =
    /^# Warning: (.*? no other node can join the swarm)\..* cluster file, then run: (.*)$/m.exec(adopted.stdout) ?? [];
  expect(message).toContain("advertises 127.0.0.1");
  await writeFile(file(), adopted.stdout);
  const bare = await readFile(file(), "utf8");
  execFileSync("ssh", [`ssh://${loginAt(called("alpha"))}`, `sudo docker import - ${image}`], {
    env: hosts.own.env,
    input: await readFile(tar),
  });
  await on(
    "alpha",
    `docker network create -d overlay inner &&
    docker service create --detach --no-resolve-image --init --name web --network inner --mode global ${image} /bin/busybox httpd -f`,
  );
  const worker = `\n  workers: { role: worker, hosts: { beta: { ${keysOf(called("beta"))} } } }\n`;
  await writeFile(file(), `${bare}${worker}`);
  const refused = await belt("up", "--yes");
  expect(refused.code).not.toBe(0);
  for (const words of [message, command]) expect(refused.stderr.replace(/\s+/g, " ")).toContain(words);
  expect(refused.stderr).not.toMatch(/4789|security group/);
  expect(await on("beta", "ls /etc/beltkit 2>/dev/null; docker info -f '{{.Swarm.LocalNodeState}}'")).toBe("inactive");

  await writeFile(file(), bare);
  for (const line of command.split(" && ")) {
    const ended = await belt("--yes", ...line.split(" ").slice(1));
    expect(ended.code, `${line}: ${ended.stderr}`).toBe(0);
  }
  await writeFile(file(), `${bare}${worker}`);
  const joined = await belt("up", "--yes", "--json");
  expect(endingOf(joined), joined.stderr).toBe("done");
  // The manager advertises the address that it was adopted at, and the worker one on the other network.
  expect(joined.stdout).toMatch(/overlay networks may pass no traffic: .*beta sends from .*: belt doctor/);
  const fixes = (await belt("doctor")).stdout.matchAll(/belt ssh (\S+) --sudo -- '(ip route .*?)'/g);
  for (const [, name, line] of fixes) expect((await belt("ssh", name, "--sudo", "--", line)).code).toBe(0);
  expect((await belt("--host", "beta", "docker", "import", tar, image)).code).toBe(0);
  const own = "$(docker ps -q -f name=web)";
  await until(
    async () => {
      const far = await on("beta", `docker inspect -f '{{.NetworkSettings.Networks.inner.IPAddress}}' ${own}`);
      return (await on("alpha", `docker exec ${own} /bin/busybox ping -c1 -W1 ${far}`)).includes("1 packets received");
    },
    () => "the service from before does not reach the new node",
  );
});
