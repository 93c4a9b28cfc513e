import { execFile } from "node:child_process";
import path from "node:path";
import { promisify } from "node:util";
import { z } from "zod";
import type { Inside } from "./inside.ts";

const sbom = z.looseObject({
  metadata: z.looseObject({ component: z.looseObject({}) }),
  components: z.array(z.looseObject({ name: z.string(), version: z.string() })),
});

/** What a bundle consists of, in CycloneDX's format: what npm writes about each package that is inside, and the rest beside it. */
export async function sbomOf(inside: readonly Inside[]): Promise<string> {
  const words = ["sbom", "--sbom-format=cyclonedx", "--sbom-type=application"];
  const cwd = path.resolve(import.meta.dirname, "..");
  const { stdout } = await promisify(execFile)("npm", words, { cwd, maxBuffer: 2 ** 26 });
  const { dependencies: _, metadata, components, ...about } = sbom.parse(JSON.parse(stdout));
  const parts = inside.map(({ name, version, license }) => {
    const known = components.find((one) => one.name === name && one.version === version);
    const purl = `pkg:generic/${name}@${version}`;
    // Its properties would call it a tool for development.
    if (known) return { ...known, properties: [] };
    return { type: "library", name, version, "bom-ref": purl, purl, licenses: [{ expression: license }] };
  });
  // npm names the application after its folder.
  const component = { ...metadata.component, name: "beltkit" };
  return `${JSON.stringify({ ...about, metadata: { ...metadata, component }, components: parts }, undefined, 2)}\n`;
}
