import { mkdir } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { listTemplates, readTemplate } from "../../../src/config/templates.ts";
import { docker } from "../../../src/providers/docker/index.ts";
import { local } from "../../../src/providers/local/index.ts";
import type { ProviderPlugin } from "../../../src/providers/provider.ts";
import { openCloudRig } from "../../promises/stored/cloud-rig.ts";
import { type Belt, mustSucceed } from "../../promises/stored/program.ts";
import { today } from "../../promises/stored/today.ts";
import { cheapPassphrases } from "../../support/cheap-passphrases.ts";
import { JumpingClock } from "../../support/jumping-clock.ts";
import { temporaryFolder } from "../../support/temporary.ts";
import { runInProcess } from "../../support/world/in-process.ts";
import { worldProvider } from "../../support/world/provider.ts";

cheapPassphrases();

/** Two operators of one account, each with their own folder. */
interface Desks extends AsyncDisposable {
  readonly first: Belt;
  readonly second: Belt;
  readonly file: string;
  /** The environment of both. */
  readonly env: Record<string, string>;
}

async function onCloud(provider: string): Promise<Desks> {
  const rig = await openCloudRig(today, provider);
  const file = path.join(rig.project, "export.age");
  return { ...rig, first: rig.beltWith(), second: rig.elsewhere, file, env: rig.cloud.env };
}

/** Simulated machines stand for those of a provider on this host. */
async function onThisHost({ name, options }: ProviderPlugin): Promise<Desks> {
  const folder = await temporaryFolder();
  const clock = new JumpingClock(Date.now());
  const env = { BELT_PASSPHRASE: "a throwaway passphrase" };
  const simulated = worldProvider(folder.path, {}, { now: () => clock.now() });
  const providers = { [name]: async () => ({ ...simulated, name, options, publishes: true }) };
  const desk = async (name: string): Promise<Belt> => {
    const cwd = path.join(folder.path, name);
    await mkdir(path.join(cwd, ".belt"), { recursive: true });
    return mustSucceed(async (words) => {
      const { code, output } = await runInProcess(folder.path, words, { clock, env, cwd, providers });
      return { code, stdout: output, stderr: "" };
    });
  };
  const [first, second] = [await desk("first"), await desk("second")];
  const file = path.join(folder.path, "export.age");
  return { first, second, file, env, [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose]() };
}

it.each(listTemplates().map(({ name }) => name))(
  "the template %s is created, exported, and imported without its variables",
  async (name) => {
    const { text } = readTemplate(name);
    const provider = /^provider: (\w+)/m.exec(text)?.[1] ?? "";
    const here = [local, docker].find(({ name }) => name === provider);
    await using desks = await (here ? onThisHost(here) : onCloud(provider));
    const fewer = /node\[1:\d{3,}\]/.test(text) ? ["--set", "groups.nodes.machines=node[1:2]"] : [];
    desks.env["OPERATORS"] = "203.0.113.7/32";
    await desks.first("up", name, "--yes", ...fewer);
    delete desks.env["OPERATORS"];
    await desks.first("export", desks.file, "--with-ca");
    await desks.second("import", desks.file);
    expect(await desks.second("plan", "--json")).toMatch(/"changes": ?\[\]/);
    expect(await desks.second("up", "--yes")).toContain("Nothing changed");
  },
  120_000,
);
