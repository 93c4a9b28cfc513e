import { realpath, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { fetchNode } from "../../release/binary/fetch-node.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { checkout, openSite } from "./arm64-site.ts";
import { execute } from "./execute.ts";

it("./install builds a belt on arm64 that forms a swarm", async () => {
  await using folder = await temporaryFolder();
  const files = path.join(folder.path, "files");
  await writeFile(
    files,
    await execute("git", "-C", checkout, "ls-files", "--cached", "--others", "--exclude-standard"),
  );
  await execute("tar", "-cf", `${files}.tar`, "-C", checkout, "--ignore-failed-read", "-T", files);
  // This host's npm is plain JavaScript. Debian's is 400 packages, which take long to install under emulation.
  const npm = path.resolve(await realpath((await execute("sh", "-c", "command -v npm")).trim()), "../../..");
  await fetchNode("linux-arm64", path.join(folder.path, "node"));
  const cargo = ["-C", folder.path, "files.tar", "node/bin/node", "-hC", npm, "npm"];
  await using site = await openSite("arm64-install", ["pc"], cargo);
  await site.pi.script("mv node/bin/node /usr/bin/ && ln -s /root/npm/bin/npm-cli.js /usr/bin/npm");
  await site.pi.script("mkdir beltkit && tar -xf files.tar -C beltkit");

  expect(await site.pi.script("NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt ./install", 3_600_000)).toContain(
    "is ready",
  );
  expect(await site.pi.script("node_modules/.bin/node -p process.arch")).toBe("arm64\n");
  expect(await site.formSwarm("belt", "pc")).toMatch(/1 of 1 nodes? ready/);
});
