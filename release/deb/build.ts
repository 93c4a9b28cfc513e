/**
 * Builds Debian packages from the single-file program, with its manual page and completion: `npm run build:deb [-- PLATFORM...]`, such
 * as `linux-arm64`; by default for this host. Writes them to `release/out/`.
 */
import { execFile } from "node:child_process";
import { hash } from "node:crypto";
import { chmod, mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { gzipSync } from "node:zlib";
import { z } from "zod";
import { completionScripts } from "../../src/cli/completion/scripts.ts";
import { manualPage } from "../docs/man.ts";
import { siteFiles } from "../docs/site.ts";
import { repository } from "../repository.ts";
import { writeSums } from "../sums.ts";

const execute = promisify(execFile);
const root = path.resolve(import.meta.dirname, "../..");
const out = path.join(root, "release/out");
const architectures: Readonly<Record<string, string>> = { x64: "amd64", arm64: "arm64" };
const { version } = z
  .object({ version: z.string() })
  .parse(JSON.parse(await readFile(path.join(root, "package.json"), "utf8")));

const license = await readFile(path.join(root, "LICENSE"), "utf8");

/** Contents by their paths in the package. */
type Files = Readonly<Record<string, string | Buffer>>;

async function build(platform: string): Promise<void> {
  const architecture = architectures[platform.replace("linux-", "")];
  if (architecture === undefined) throw new Error(`there is no Debian package for ${platform}`);
  const stage = await mkdtemp(path.join(tmpdir(), "beltkit-deb-"));
  try {
    await chmod(stage, 0o755); // it becomes the package's /
    const pages = [...siteFiles()].map(([file, content]) => [`usr/share/doc/beltkit/html/${file}`, content] as const);
    const files: Files = {
      ...Object.fromEntries(pages),
      "usr/bin/belt": await fromArchive(platform, "belt"),
      "usr/share/doc/beltkit/sbom.cdx.json": await fromArchive(platform, "sbom.cdx.json"),
      "usr/share/doc/beltkit/NOTICES.txt": await fromArchive(platform, "NOTICES.txt"),
      "usr/share/bash-completion/completions/belt": completionScripts.bash,
      "usr/share/zsh/vendor-completions/_belt": completionScripts.zsh,
      "usr/share/fish/vendor_completions.d/belt.fish": completionScripts.fish,
      "usr/share/man/man1/belt.1.gz": gzipSync(await manualPage(version)),
      "usr/share/doc/beltkit/copyright": `${license}\nThe libraries inside the program, and their terms, are in NOTICES.txt.\n`,
      "usr/share/doc/beltkit/changelog.gz": gzipSync(await readFile(path.join(root, "CHANGELOG.md"))),
    };
    const all = { ...files, "DEBIAN/control": control(architecture, files), "DEBIAN/md5sums": sums(files) };
    for (const [file, content] of Object.entries(all)) {
      await mkdir(path.dirname(path.join(stage, file)), { recursive: true, mode: 0o755 });
      await writeFile(path.join(stage, file), content, { mode: 0o644 });
    }
    await chmod(path.join(stage, "usr/bin/belt"), 0o755);
    const file = path.join(out, `beltkit_${version}_${architecture}.deb`);
    await execute("dpkg-deb", ["--root-owner-group", "-Zzstd", "--build", stage, file]);
  } finally {
    await rm(stage, { recursive: true, force: true });
  }
}

/** A file of the single executable's archive. */
async function fromArchive(platform: string, file: string): Promise<Buffer> {
  const words = ["-xzOf", path.join(out, `belt-${platform}.tar.gz`), `belt-${platform}/${file}`];
  return (await execute("tar", words, { encoding: "buffer", maxBuffer: 2 ** 30 })).stdout;
}

/** For `dpkg --verify`. */
function sums(files: Files): string {
  return Object.entries(files)
    .map(([file, content]) => `${hash("md5", content)}  ${file}\n`)
    .join("");
}

function control(architecture: string, files: Files): string {
  const sizeKiB = Object.values(files).reduce((sum, content) => sum + Math.ceil(Buffer.byteLength(content) / 1024), 0);
  return `Package: beltkit
Version: ${version}
Architecture: ${architecture}
Maintainer: beltkit developers <beltkit@localhost>
Installed-Size: ${sizeKiB}
Section: admin
Priority: optional
${repository ? `Homepage: ${repository}\n` : ""}Depends: libc6 (>= 2.28), libstdc++6, libatomic1, openssh-client
Recommends: systemd-container, mmdebstrap, iproute2, iptables
Suggests: docker-cli | docker.io
Description: create machines and form a Docker Swarm from them
 belt creates machines in ranges, installs Docker Engine and certificates on
 them over SSH, and forms a Docker Swarm, in one command that is safe to run
 again. The machines are on this host, in a cloud, or hosts that exist already.
 .
 The recommended packages are what machines on this host need.
`;
}

const [, , ...platforms] = process.argv;
const wanted = platforms.length > 0 ? platforms : [`${process.platform}-${process.arch}`];
await execute(process.execPath, [path.join(root, "release/binary/build.ts"), ...wanted]);
for (const platform of wanted) await build(platform);
await writeSums(out);
