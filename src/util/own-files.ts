/**
 * What the program needs of its own package's files. Bundles read none: `release/bundle.ts` puts in place of this module what it
 * exports.
 */
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";

const root = path.resolve(import.meta.dirname, "../..");
const manifest: { readonly version: string } = JSON.parse(readFileSync(path.join(root, "package.json"), "utf8"));

/** The version of beltkit. */
export const version: string = manifest.version;

/** The texts of the cluster files to start from, by name. */
export const templates: Readonly<Record<string, string>> = Object.fromEntries(
  readdirSync(path.join(root, "templates")).map((file) => [
    path.basename(file, ".yml"),
    readFileSync(path.join(root, "templates", file), "utf8"),
  ]),
);
