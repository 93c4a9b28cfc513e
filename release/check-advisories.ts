import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";
import { z } from "zod";
import { type Advisory, affectedBy } from "./advisories.ts";

/**
 * Fails if something is installed that a known advisory is about. `npm audit` knows more, where the registry answers it: this says
 * so, and CI runs it.
 */
const root = path.resolve(import.meta.dirname, "..");
const read = (file: string): unknown => JSON.parse(readFileSync(path.join(root, file), "utf8"));

const list = z.object({
  checked: z.iso.date(),
  advisories: z.array(
    z.object({
      id: z.string().regex(/^GHSA(-[23456789cfghjmpqrvwx]{4}){3}$/),
      package: z.string(),
      affected: z.array(z.tuple([z.string(), z.string()])).min(1),
      about: z.string(),
    }),
  ),
});
const tree = z.object({ packages: z.record(z.string(), z.looseObject({ version: z.string() })) });

const { checked, advisories } = list.parse(read("release/advisories.json"));
const { packages } = tree.parse(read("node_modules/.package-lock.json"));
const found = Object.entries(packages).flatMap(([place, { version }]) =>
  affectedBy(advisories, place, version).map((one: Advisory) => `${place} ${version}: ${one.id}. ${one.about}`),
);
for (const line of found) console.error(line);
if (found.length > 0) process.exitCode = 1;
else console.log(`None of ${advisories.length} advisories (${checked}) is about what is installed.`);

const audit = spawnSync("npm", ["audit", "--json"], { cwd: root, encoding: "utf8", timeout: 30_000 });
if (/"auditReportVersion"/.test(audit.stdout)) console.log("The registry answers npm audit, which knows more: use it.");
