import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { credentialsIn, hidingCredentials } from "../../../src/util/credentials.ts";
import { cheapPassphrases } from "../../support/cheap-passphrases.ts";
import { JumpingClock } from "../../support/jumping-clock.ts";
import { filesIn } from "../../support/marks.ts";
import { temporaryFolder } from "../../support/temporary.ts";
import { runInProcess } from "../../support/world/in-process.ts";

const passphrase = "correct horse battery";
const env = { BELT_PASSPHRASE: passphrase, CLOUD_TOKEN: "marked-token-3f6e" };
cheapPassphrases();

const text = `version: 1
name: shop
provider: world
engine: { install: never, api: "off" }
groups:
  managers: { role: manager, machines: mg1 }
  workers: { role: worker, machines: node1 }
`;

it("no token, key or passphrase reaches a log, whatever is done with them", async () => {
  await using folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  await writeFile(path.join(folder.path, "cluster.yml"), text);
  const printed: string[] = [];
  const clock = new JumpingClock(Date.now());
  const run = async (line: string, more = {}, code = 0) => {
    const words = [...line.split(" "), "--log-level", "debug"];
    const ended = await runInProcess(folder.path, words, {
      clock,
      env: { ...env, ...more },
    });
    expect(ended.code, ended.output).toBe(code);
    printed.push(ended.output);
  };
  await run("up --yes");
  const keys = path.join(folder.path, ".belt/shop/keys");
  const files = (await readdir(keys, { recursive: true, withFileTypes: true })).filter((entry) => entry.isFile());
  const texts = await Promise.all(files.map((file) => readFile(path.join(file.parentPath, file.name), "utf8")));
  const secrets = texts
    .filter((one) => one.includes("PRIVATE KEY"))
    .flatMap((one) => one.split("\n").filter((line) => line.length > 40));
  expect(secrets.length).toBeGreaterThan(5);
  await run("keys encrypt");
  await run("scale workers=2 --yes", { BELT_KEYS: passphrase });
  await run("keys decrypt", { BELT_KEYS: passphrase });
  await run("access add anna anna.age");

  const logs = await filesIn(path.join(folder.path, ".belt/shop/log"));
  for (const command of ["up", "access add", "keys encrypt", "scale"]) expect(logs).toContain(`belt ${command}`);
  for (const all of [logs, printed.join("\n")]) {
    expect([...secrets, passphrase, env.CLOUD_TOKEN].filter((secret) => all.includes(secret))).toEqual([]);
    expect(all).not.toMatch(/SWMTKN|SWMKEY|AGE-SECRET-KEY|PRIVATE KEY/);
  }
});

it("credentials that a host or a cloud quotes are hidden, and the rest of the text is not", () => {
  const hide = hidingCredentials(credentialsIn(env));
  const key = "-----BEGIN OPENSSH PRIVATE KEY-----\nb3BlbnNzaC1rZXktdjE\n-----END OPENSSH PRIVATE KEY-----";
  const quoted = `Bearer ${env.CLOUD_TOKEN} broke us; docker swarm join --token SWMTKN-1-49nj1-8vxv8 10.0.0.1:2377`;
  expect(hide(`${quoted}\n${key}\nas ${passphrase}.`)).toBe(
    "Bearer [secret] broke us; docker swarm join --token [secret] 10.0.0.1:2377\n[secret]\nas [secret].",
  );
  const usual =
    "mg1: unexpected host key SHA256:uNiVztksCsDhcc0u9e8BrYXQXCjK8wVhQH2xJ7Zb3aA in ~/.belt/shop/known_hosts";
  expect(hide(usual)).toBe(usual);
});
