import { existsSync } from "node:fs";
import path from "node:path";
import { parseArgs } from "node:util";
import type { ProviderPlugin } from "../../src/providers/provider.ts";
import { providers } from "../../src/providers/registry.ts";

const defaultImage = "busybox:1.37";

export const usage = `Usage: npm run test:cloud -- PROVIDER --operators CIDR [options]
       npm run test:cloud -- --clean FOLDER

Tests belt on your account at a cloud, with machines that are billed.

  --operators CIDR   Your public address, which the firewall lets in: 203.0.113.7/32 (repeatable)
  --set KEY=VALUE    A key of the provider's block in the cluster file (repeatable)
  --next-size SIZE   The size of the machine that replaces the worker
  --image NAME       The service's image, which needs sh and busybox with httpd (default: ${defaultImage})
  --image-file TAR   Send the image from this file of docker save, instead of pulling it
  --report FILE      Where to write the report (default: CLUSTER.md here)
  --yes              Do not ask
  --clean FOLDER     Only remove what the run in this folder has left
`;

/** What the command line says about a test. */
export interface TestOptions {
  readonly plugin: ProviderPlugin;
  readonly operators: readonly string[];
  readonly sets: readonly (readonly [key: string, value: string])[];
  readonly nextSize: string | undefined;
  readonly image: string;
  readonly imageFile: string | undefined;
  readonly report: string | undefined;
  readonly yes: boolean;
}

/** What the command line asks for. */
export type Wish =
  | { readonly kind: "help" }
  | { readonly kind: "clean"; readonly folder: string }
  | { readonly kind: "test"; readonly options: TestOptions };

/** Reads the arguments; paths are relative to `cwd`. Rejects with what is wrong with them. */
export async function readArguments(args: readonly string[], cwd: string): Promise<Wish> {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      operators: { type: "string", multiple: true, default: [] },
      set: { type: "string", multiple: true, default: [] },
      "next-size": { type: "string" },
      image: { type: "string", default: defaultImage },
      "image-file": { type: "string" },
      report: { type: "string" },
      yes: { type: "boolean", short: "y", default: false },
      clean: { type: "string" },
      help: { type: "boolean", short: "h" },
    },
  });
  if (values.help) return { kind: "help" };
  if (values.clean !== undefined) return { kind: "clean", folder: path.resolve(cwd, values.clean) };
  const plugin = await cloudNamed(positionals);
  const { operators, image, yes } = values;
  if (operators.length === 0) throw new Error("--operators is missing: the firewall must know your public address");
  const imageFile = values["image-file"] && path.resolve(cwd, values["image-file"]);
  if (imageFile !== undefined && !existsSync(imageFile)) throw new Error(`there is no file ${imageFile}`);
  const report = values.report && path.resolve(cwd, values.report);
  if (report !== undefined && !existsSync(path.dirname(report))) throw new Error(`there is no folder for ${report}`);
  const [sets, nextSize] = [values.set.map(pairOf), values["next-size"]];
  return { kind: "test", options: { plugin, operators, sets, nextSize, image, imageFile, report, yes } };
}

async function cloudNamed(names: readonly string[]): Promise<ProviderPlugin> {
  const all = await Promise.all(Object.values(providers).map((load) => load()));
  const clouds = all.filter(({ firewall, hasDisks }) => firewall === "provider" && hasDisks);
  const cloud = clouds.find(({ name }) => name === names.join(" "));
  if (cloud) return cloud;
  throw new Error(`name one of these providers: ${clouds.map(({ name }) => name).join(", ")}`);
}

function pairOf(text: string): readonly [string, string] {
  const [, key, value] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
  if (key === undefined || value === undefined) throw new Error(`--set takes KEY=VALUE, not ${text}`);
  return [key, value];
}
