import { execFile } from "node:child_process";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { gunzipSync } from "node:zlib";
import { beforeAll, expect, it } from "vitest";
import { loginAt, openGivenHosts } from "../support/given-hosts.ts";
import { librariesIn } from "../support/papers.ts";
import { endingOf, openRig } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { hostnameOf } from "../support/unlike.ts";

const execute = promisify(execFile);
const root = path.resolve(import.meta.dirname, "../..");
const out = path.join(root, "release/out");
const name = `belt-${process.platform}-${process.arch}`;

async function debianPackage(): Promise<string> {
  const { stdout: version } = await execute(path.join(out, name), ["version"]);
  return `beltkit_${version.trim().replace("belt ", "")}_${process.arch === "x64" ? "amd64" : process.arch}.deb`;
}

beforeAll(async () => {
  await execute("npm", ["run", "build:deb"], { cwd: root });
}, 600_000);

it("makes a swarm and takes it down, from one file without Node.js", async () => {
  const groups = "groups:\n  managers: { role: manager, machines: mg1 }\n";
  await using rig = await openRig("onefile", groups, [
    "env",
    "PATH=/usr/sbin:/usr/bin:/sbin:/bin",
    path.join(out, name),
  ]);
  expect(endingOf(await rig.up())).toBe("done");
  const nodes = await rig.belt("docker", "node", "ls", "--format", "{{.Hostname}} {{.Status}}");
  expect(nodes.stdout).toBe("mg1 Ready");
});

it("makes a swarm from hosts on a bare Debian, installed as a package", async () => {
  await using hosts = await openGivenHosts(["control", "alpha", "beta"], "debian-13-docker");
  const [control, ...targets] = hosts.machines;
  if (!control) throw new Error("no host to install on");
  const { env, folder } = hosts.own;
  const copy = (from: string, to: string) =>
    execute("sh", ["-c", `ssh ssh://${loginAt(control)} 'umask 077; sudo tee ${to} >/dev/null' <${from}`], { env });
  await copy(path.join(out, await debianPackage()), "/root/beltkit.deb");
  await copy(path.join(folder, "id"), "/root/.ssh/id_ed25519");
  await copy(path.join(folder, "known_hosts"), "/root/.ssh/known_hosts");
  await hosts.run(
    control,
    "{ apt-get -q update && apt-get -qy install --no-install-recommends /root/beltkit.deb; } >&2",
  );
  expect(await hosts.run(control, "command -v node npm belt")).toBe("/usr/bin/belt\n");
  await hosts.run(control, "cd /usr/share/doc/beltkit/html && ls index.html docs/scaling.html >&2");
  const addresses = targets.map(loginAt).join(" ");
  await hosts.run(control, `belt init ${addresses} --name shop --managers 1 >cluster.yml && belt up --yes >&2`);
  const nodes = await hosts.run(control, "belt docker node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}'");
  expect(nodes.split("\n").toSorted()).toEqual(
    ["", `${hostnameOf("alpha")} Ready Leader`, `${hostnameOf("beta")} Ready `].sort(),
  );
  await hosts.run(control, "belt down shop --yes >&2");
  for (const host of targets)
    expect(await hosts.run(host, "ls -d /etc/beltkit 2>&1 || true")).toContain("No such file");
});

it("tells what is inside, and comes with its checksum", async () => {
  const { stdout } = await execute(path.join(out, name), ["version", "--licenses"]);
  for (const part of [
    /^beltkit .* \(Apache-2.0\)$/m,
    /^node 26.* \(MIT\)$/m,
    /^@aws-sdk\/client-ec2 /m,
    /^zod .* \(MIT\)$/m,
    /^https-proxy-agent 5.* \(MIT\)\n\nCopyright .*\n\nPermission /m, // it has no file with its license
    /^digitalocean-js .* \(MIT\)\n\nCopyright \(c\) \w/m, // nor a text
  ])
    expect(stdout).toMatch(part);
  await using folder = await temporaryFolder();
  await execute("tar", ["-xzf", path.join(out, `${name}.tar.gz`), "-C", folder.path]);
  const unpacked = path.join(folder.path, name);
  expect(await librariesIn(unpacked, path.join(unpacked, "belt"))).toEqual(expect.arrayContaining(["node", "ssh2"]));
  await execute("sha256sum", ["--check", "--strict", "SHA256SUMS"], { cwd: out });
});

it("installs as a Debian package, with its manual page and completion", async () => {
  await using folder = await temporaryFolder();
  const database = path.join(folder.path, "var/lib/dpkg");
  for (const part of ["info", "updates"]) await mkdir(path.join(database, part), { recursive: true });
  await writeFile(path.join(database, "status"), "");
  const { stdout: version } = await execute(path.join(out, name), ["version"]);
  // The new root has no other packages; the program finds its libraries here.
  await execute("dpkg", [
    `--root=${folder.path}`,
    "--force-depends",
    "--install",
    path.join(out, await debianPackage()),
  ]);
  const { stdout } = await execute(path.join(folder.path, "usr/bin/belt"), ["version"], { cwd: folder.path });
  expect(stdout).toBe(version);
  await execute("md5sum", ["--check", path.join(database, "info/beltkit.md5sums")], { cwd: folder.path });
  expect(await readFile(path.join(database, "status"), "utf8")).toMatch(/^Installed-Size: \d{6}$/m);
  const share = path.join(folder.path, "usr/share");
  expect(await librariesIn(path.join(share, "doc/beltkit"), path.join(folder.path, "usr/bin/belt"))).toContain("node");
  expect(gunzipSync(await readFile(path.join(share, "man/man1/belt.1.gz"))).toString()).toContain("belt swarm join");
  for (const script of ["bash-completion/completions/belt", "zsh/vendor-completions/_belt"])
    expect(await readFile(path.join(share, script), "utf8")).toContain("belt __complete");
});
