import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rename, writeFile } from "node:fs/promises";
import path from "node:path";

/** The default image, and the one below it. */
const [image, base] = ["debian-13-docker", "debian-13"];

/** Debian's engines beside that of the default image: Debian 12 has the one, Debian unstable the other. */
export const otherEngines = ["20.10", "28.5"] as const;

/** Long tests in which a swarm comes back: what they rest on differs most between engines. */
export const engineFiles = ["autolock", "backup", "promotion", "proven-backup", "recover", "restored-copy"].map(
  (name) => `test/long/${name}.test.ts`,
);

/** Where the local provider has everything if its default image is to have another engine. */
export function rootWith(engine: string): Readonly<Record<string, string>> {
  return { BELT_TEST_ENGINE: engine, BELT_LOCAL_ROOT: `/var/lib/beltkit-engine-${engine}` };
}

/** Takes the engine of Debian unstable, and nothing else of it unless that needs it. */
const preferences = `Package: *
Pin: release n=sid
Pin-Priority: 100

Package: docker.io docker-cli
Pin: release n=sid
Pin-Priority: 990
`;

/** Builds the base image in such a place, so that an engine that is installed there is the wanted one. */
export async function buildBaseFor(
  { engine, packages }: { readonly engine: string; readonly packages: string | undefined },
  root: string,
  build: (name: string) => Promise<unknown>,
): Promise<void> {
  const images = path.join(root, "images");
  if (existsSync(path.join(images, image))) return;
  if (packages !== undefined) {
    await build(base);
    await offerPackages(packages, path.join(images, base, "root"));
  } else if (engine === "20.10") {
    await build("debian-12");
    const record = path.join(images, "debian-12", "image.json");
    await writeFile(record, (await readFile(record, "utf8")).replace('"debian-12"', `"${base}"`));
    await rename(path.join(images, "debian-12"), path.join(images, base));
  } else {
    await build(base);
    const apt = path.join(images, base, "root/etc/apt");
    const [main = ""] = (await readFile(path.join(apt, "sources.list"), "utf8")).split("\n");
    await writeFile(path.join(apt, "preferences.d/unstable"), preferences);
    await writeFile(path.join(apt, "apt.conf.d/90unstable"), 'Acquire::Check-Valid-Until "false";\n'); // mirrors may lag
    await writeFile(path.join(apt, "sources.list.d/unstable.list"), `${main.replace("trixie", "sid")}\n`);
  }
}

/** Makes the Debian packages in a folder a repository inside an image, which its apt prefers to all others. */
async function offerPackages(folder: string, root: string): Promise<void> {
  const names = (await readdir(folder)).filter((name) => name.endsWith(".deb"));
  if (names.length === 0) throw new Error(`BELT_TEST_ENGINE_PACKAGES: there is no .deb file in ${folder}`);
  const repository = path.join(root, "srv/packages");
  await mkdir(repository, { recursive: true });
  let index = "";
  for (const name of names) {
    const bytes = await readFile(path.join(folder, name));
    await writeFile(path.join(repository, name), bytes);
    const fields = execFileSync("dpkg-deb", ["--field", path.join(folder, name)], { encoding: "utf8" });
    index += `${fields}Filename: ./${name}\nSize: ${bytes.length}\nSHA256: ${createHash("sha256").update(bytes).digest("hex")}\n\n`;
  }
  await writeFile(path.join(repository, "Packages"), index);
  await writeFile(path.join(root, "etc/apt/sources.list.d/packages.list"), "deb [trusted=yes] file:/srv/packages ./\n");
  await writeFile(path.join(root, "etc/apt/preferences.d/packages"), 'Package: *\nPin: origin ""\nPin-Priority: 990\n');
}
