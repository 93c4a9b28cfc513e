import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { modulesScript } from "../../../../src/core/hosts/inspect/host-script.ts";
import { scriptSource } from "../../../../src/core/hosts/steps/script.ts";
import { runProcess } from "../../../../src/util/process/processes.ts";
import { temporaryFolder } from "../../../support/temporary.ts";

/** A kernel that has loaded all modules but esp4. */
interface Kernel {
  readonly config?: string;
  readonly hasFile?: boolean;
  /** Whether it loads the module at its first use, as for a container. */
  readonly loadsOnUse?: boolean;
}

/** What the script says of such a kernel, in a real shell. */
async function saidOf({ config, hasFile, loadsOnUse }: Kernel, peek: string): Promise<readonly string[]> {
  await using folder = await temporaryFolder();
  const at = (file: string): string => path.join(folder.path, file);
  for (const module of ["overlay", "vxlan", "br_netfilter", "ip_vs"])
    await mkdir(at(`sys/module/${module}`), { recursive: true });
  await mkdir(at("boot"));
  if (config !== undefined) await writeFile(at("boot/config-6"), config);
  const programs = `uname() { echo 6; }; modprobe() { ${hasFile ?? false}; }; unshare() { ${loadsOnUse ?? false}; }`;
  const text = `PEEK=${peek}\n${programs}${modulesScript.replaceAll(/\/(?:sys\/module|proc|boot)\//g, at)}`;
  const stdin = scriptSource({ title: "try", text });
  const { stdout } = await runProcess(["sh", "-s"], { stdin, signal: AbortSignal.timeout(60_000) });
  return [...stdout.matchAll(/^belt\.(\w+)=esp4$/gm)].map(([, key = ""]) => key);
}

const asModule = "CONFIG_NET=y\nCONFIG_INET_ESP=m\n";

it.each<[string, Kernel, look: readonly string[], load: readonly string[]]>([
  ["has a file to load", { config: asModule, hasFile: true }, ["unloaded"], []],
  ["is built in", { config: "CONFIG_NET=y\nCONFIG_INET_ESP=y\n" }, [], []],
  ["was not built", { config: "CONFIG_NET=y\n# CONFIG_INET_ESP is not set\n" }, ["missing"], ["missing"]],
  ["was built and is not installed", { config: asModule }, ["missing", "unloaded"], ["missing"]],
  ["only a container's host can load", { config: asModule, loadsOnUse: true }, ["missing", "unloaded"], []],
  ["works in a kernel of which nothing is known", { loadsOnUse: true }, ["missing", "unloaded"], []],
])("a look leaves a module that %s to be loaded only if that can change something", async (_, kernel, look, load) => {
  expect([await saidOf(kernel, "-n"), await saidOf(kernel, "")]).toEqual([look, load]);
});
