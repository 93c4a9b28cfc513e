import { engines, readWorld, type World, type WorldMachine } from "./state.ts";

/** The version of the engine's package on a machine; empty if it has none. Docker's own packages have an epoch. */
export function engineOn({ archives }: World, { engine }: WorldMachine): string {
  return engine ?? (archives ? (archives.image ?? "") : engines[0]);
}

/** The version that the engine of a machine reports, in a world with archives. */
export function reportedBy(world: World, name: string): string | undefined {
  const host = world.machines[name];
  return world.archives && host && engineOn(world, host).replace(/^5:/, "");
}

/** What a script reports, and the table of versions that it prints. */
interface Answer {
  readonly fields: Readonly<Record<string, string>>;
  readonly table: string;
}

/** Answers the scripts that ask apt for engines, in a world with archives. */
export function archiveScript(folder: string, host: WorldMachine, title: string): Answer | undefined {
  const world = readWorld(folder);
  if (!world.archives) return undefined;
  const { distro, docker } = world.archives;
  const distros = `docker.io | ${distro} | http://deb.debian.org/debian trixie/main amd64 Packages\n`;
  const row = (version: string) =>
    `docker-ce | 5:${version} | https://download.docker.com/linux/debian trixie/stable amd64 Packages\n`;
  const dockers = docker.map(row).join("");
  if (title === "find the distribution's package") return { fields: { candidate: distro }, table: distros };
  if (title.endsWith("Docker's repository")) return { fields: {}, table: dockers };
  if (title !== "look for newer engines") return undefined;
  const installed = engineOn(world, host);
  return installed.startsWith("5:")
    ? { fields: { system: "debian", engine: "docker-ce", installed, candidate: `5:${docker.at(-1)}` }, table: dockers }
    : { fields: { system: "debian", engine: "docker.io", installed, candidate: distro }, table: distros };
}
