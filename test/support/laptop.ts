import { execFile } from "node:child_process";
import { cp, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import type { Outside } from "./outside.ts";

const root = path.resolve(import.meta.dirname, "../..");

/** The Debian that the images of machines are built on. */
export const baseImage = "localhost:1/debian:13";

/** An image with BusyBox alone. */
export const boxImage = "localhost:1/box:1";

const withoutProc = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "sh"];

/** Copies the last build into a folder, where `./node dist/bin.js` runs it. */
export async function copyBelt(folder: string) {
  for (const part of ["dist", "node_modules/zod", "package.json"])
    await cp(path.join(root, part), path.join(folder, part), { recursive: true });
  await cp(process.execPath, path.join(folder, "node"));
}

/**
 * Makes a local machine play a laptop: it has an engine, and an ordinary user with belt. As on a Mac, that user reaches no container's
 * own address and has no /proc, and belt finds none of GNU's tools.
 *
 * @param base `bare` is a minimal Debian, like the official image. `full` is the laptop's own, which spares the build most packages.
 */
export async function asLaptop(machine: Outside, base: "bare" | "full") {
  await copyBelt(await machine.pathOf("/opt/belt"));
  await cp("/bin/busybox", await machine.pathOf("/opt/belt/busybox"));
  await machine.script(`{ apt-get -q update && apt-get -qy install libatomic1; } >/dev/null 2>&1
useradd --create-home --groups docker dev
mkdir /opt/belt/bin
/opt/belt/busybox --install -s /opt/belt/bin
ln -sf /usr/bin/docker /usr/bin/ssh /usr/bin/scp /opt/belt/bin
printf '#!/bin/sh\\nPATH=/opt/belt/bin exec /opt/belt/node /opt/belt/dist/bin.js "$@"\\n' >/usr/local/bin/belt
chmod +x /usr/local/bin/belt
iptables -A OUTPUT ! -o lo -m owner --uid-owner dev -j REJECT`);
  if (base === "bare") await minimalDebian(await machine.pathOf("/var/tmp/base.tar"));
  const own =
    "tar -cC / --one-file-system --exclude ./opt --exclude ./root --exclude ./home --exclude './var/lib/docker/*' --exclude './var/lib/containerd/*' --exclude ./etc/docker --exclude './etc/systemd/system/docker*' --exclude './etc/systemd/system/*/docker.*' --exclude ./var/lib/beltkit --exclude ./var/log/journal .";
  await machine.script(
    base === "bare" ? `docker import /var/tmp/base.tar ${baseImage}` : `${own} | docker import - ${baseImage}`,
  );
  /** Runs a script as the user, in the home folder. */
  const sh = async (script: string) => {
    const output = await machine.run(
      ...withoutProc,
      "runuser",
      "-l",
      "dev",
      "-c",
      `(set -e; ${script}\n) 2>&1; echo "$?"`,
    );
    const at = output.lastIndexOf("\n", output.length - 2) + 1;
    return { code: Number(output.slice(at)), output: output.slice(0, at) };
  };
  /** The same for one that must succeed. */
  const run = async (script: string) => {
    const { code, output } = await sh(script);
    if (code !== 0) throw new Error(`${script}\nended with ${code}:\n${output}`);
    return output;
  };
  const write = async (file: string, text: string) => {
    await writeFile(await machine.pathOf(`/home/dev/${file}`), text);
    await machine.run("chown", "dev:", `/home/dev/${file}`);
  };
  /** Makes the image {@link boxImage} on the laptop's engine. */
  const makeBox = () =>
    run(
      `mkdir -p box/bin; cp /opt/belt/busybox box/bin; ln -sf busybox box/bin/sh; tar -cC box . | docker import - ${boxImage}`,
    );
  /** What answers at a port of the laptop's loopback. */
  const ask = async (port: number | string) =>
    (await sh(`/opt/belt/busybox nc -w 5 127.0.0.1 ${port} </dev/null`)).output.trim();
  /** All containers, volumes and networks of the laptop's engine. */
  const things = () =>
    run("docker ps -a --format '{{.Names}}'; docker volume ls -q; docker network ls --format '{{.Name}}'");
  return { machine, sh, run, write, makeBox, ask, things };
}

async function minimalDebian(file: string) {
  const { hostMirror, sourceLines } = await import("../../src/providers/local/images/base-image.ts");
  const sources = sourceLines(await hostMirror(), "trixie");
  // It would resolve a path into the machine to one on this host.
  const script = 'mmdebstrap --quiet --variant=minbase trixie - "$@" >"$0"';
  await promisify(execFile)("sh", ["-c", script, file, ...sources]);
}
