import { execFileSync } from "node:child_process";
import { globSync } from "node:fs";
import { setup as raiseFence } from "../../support/fence.ts";
import { setup as bakeImages } from "../../support/images.ts";
import { reasonToLeaveOut, thisHost } from "../../support/needs.ts";
import type { Program } from "../../support/rig.ts";
import { setup as installTools } from "../../support/tools.ts";

const servers = {
  named: "apt-get install bind9",
  dig: "apt-get install bind9-dnsutils",
  psql: "apt-get install postgresql-client",
  weed: "micromamba create -p FOLDER -c conda-forge seaweedfs, and add FOLDER/bin to the PATH",
};

/** Installs what all tests of machines need, and names what only these need. */
export async function prepareHost([file, ...words]: Program): Promise<void> {
  const reason = reasonToLeaveOut("machines", thisHost());
  if (reason) throw new Error(`This host cannot run tests ${reason}.`);
  execFileSync(file, [...words, "version"], { stdio: "pipe" });
  await installTools();
  // Debian's wrapper around psql takes more time than the query.
  process.env.PATH = [...globSync("/usr/lib/postgresql/*/bin"), process.env.PATH].join(":");
  const missing = Object.entries(servers).filter(([program]) => !thisHost().hasProgram(program));
  if (missing.length > 0) throw new Error(missing.map(([program, how]) => `${program} is missing: ${how}`).join("\n"));
  await bakeImages();
  execFileSync(file, [...words, "image", "bake", "debian-12-docker"], { stdio: "pipe" });
  raiseFence();
}
