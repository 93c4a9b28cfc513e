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
export const templates: Readonly<Record<string, string>> = readYamlFiles("templates");

/** The texts of the stack files to start from, by name. */
export const stackTemplates: Readonly<Record<string, string>> = readYamlFiles("templates/stacks");

function readYamlFiles(folder: string): Record<string, string> {
  const files = readdirSync(path.join(root, folder)).filter((file) => file.endsWith(".yml"));
  return Object.fromEntries(
    files.map((file) => [path.basename(file, ".yml"), readFileSync(path.join(root, folder, file), "utf8")]),
  );
}
