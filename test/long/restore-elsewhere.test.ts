// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the variables of cluster files
import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { openRig, program, startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

const file = `host:
  files:
    - { path: /etc/motd, from: motd }
    - { path: /etc/app.conf, content: "\${APP_TOKEN}" }
groups:
  managers: { role: manager, machines: mg1, labels: { site: "\${SITE}" } }
  workers: { role: worker, machines: node1, labels: { tier: "\${TIER:-test}" } }
`;
const allowing = "host.files.1.content=${APP_TOKEN}";
const token = { APP_TOKEN: "the-token-of-the-app" };

it("a cluster with variables, a file and a credential is restored in an empty folder with its passphrase alone", async () => {
  await using space = await temporaryFolder();
  await using rig = await openRig("lost", file);
  const [project, empty] = [path.resolve(rig.state, "../.."), path.join(space.path, "empty")];
  const [backup, passphrase] = [path.join(space.path, "lost.age"), path.join(space.path, "passphrase")];
  await mkdir(path.join(empty, ".belt"), { recursive: true });
  await writeFile(path.join(project, "motd"), "welcome\n");
  await writeFile(passphrase, "correct horse battery\n");
  const kept = ["PATH", "BELT_LOCAL_ROOT"].flatMap((name) => (process.env[name] ? `${name}=${process.env[name]}` : []));
  const belt = async (cwd: string, words: readonly string[], env: Record<string, string> = {}): Promise<string> => {
    const own = Object.entries(env).map(([name, value]) => `${name}=${value}`);
    const { code, stdout, stderr } = await startBelt(cwd, words, { tested: ["env", "-i", ...kept, ...own, ...program] })
      .ended;
    expect([code, stderr]).toEqual([0, stderr]);
    return stdout;
  };
  const opening = ["--passphrase-file", passphrase];

  await belt(project, ["up", "--yes", "--set", "SITE=x", "--set", allowing], { ...token, TIER: "prod" });
  await belt(project, ["docker", "config", "create", "greeting", path.join(project, "motd")]);
  await belt(project, ["backup", "--to", backup, "--yes", ...opening], token);
  await belt(project, ["down", "lost", "--yes"]);

  expect(await belt(empty, ["backup", "verify", backup, ...opening])).toContain("is intact");
  try {
    await belt(empty, ["restore", backup, "--yes", ...opening]);
    expect(await belt(empty, ["docker", "config", "ls"])).toContain("greeting");
    for (const machine of ["mg1", "node1"])
      expect(await belt(empty, ["ssh", machine, "cat /etc/motd /etc/app.conf"])).toBe(`welcome\n${token.APP_TOKEN}`);
    const labels = await belt(empty, ["docker", "node", "inspect", "-f", "{{.Spec.Labels}}", "mg1", "node1"]);
    expect(labels).toMatch(/site:x.*\n.*tier:prod/);
    expect(await belt(empty, ["up", "--yes", "--set", allowing], token)).toContain("Nothing changed");
  } finally {
    await startBelt(empty, ["down", "lost", "--yes"]).ended;
  }
});
