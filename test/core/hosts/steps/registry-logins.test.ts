import { mkdir, readFile, stat, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import type { EngineSpec } from "../../../../src/config/types.ts";
import { registryLogins } from "../../../../src/core/hosts/steps/registry-logins.ts";
import type { StepContext } from "../../../../src/core/hosts/steps/step.ts";
import type { Connection, ExecOptions } from "../../../../src/ssh/connection.ts";
import { runProcess } from "../../../../src/util/process/processes.ts";
import { Secret } from "../../../../src/util/secret.ts";
import { ScriptedConnection } from "../../../support/scripted-connection.ts";
import { anyEngine, bareHost, contextOver, logins } from "../../../support/step-context.ts";
import { temporaryFolder } from "../../../support/temporary.ts";

const signal = AbortSignal.timeout(60_000);
const base64 = (text: string) => Buffer.from(text).toString("base64");
const withLogins: EngineSpec = { ...anyEngine, registries: logins };
const ours = {
  "registry.example:5000": { auth: base64("shop:hunter2") },
  "https://index.docker.io/v1/": { auth: base64("me:pass:word") },
};

/** A machine whose files are in a folder here, and whose shell is this host's. */
async function openMachine() {
  const folder = await temporaryFolder();
  const config = path.join(folder.path, "root/.docker/config.json");
  const owned = path.join(folder.path, "etc/docker/beltkit/logins.json");
  const argvs: string[] = [];
  const exec = async (argv: readonly string[], { stdin }: ExecOptions) => {
    argvs.push(argv.join(" "));
    const moved = String(stdin).replaceAll(/(?<=[ "])\/(root|etc\/docker)\//g, `${folder.path}/$1/`);
    return await runProcess([...argv], { stdin: moved, signal });
  };
  const connection: Connection = Object.assign(new ScriptedConnection([]), { exec });
  const textOf = (file: string) => readFile(file, "utf8").catch(() => undefined);
  return {
    config,
    argvs,
    /** What docker's client would find; `undefined` without a file. */
    read: async (): Promise<unknown> => JSON.parse((await textOf(config)) ?? "null") ?? undefined,
    owned: () => textOf(owned),
    modes: async () => await Promise.all([config, owned].map(async (file) => (await stat(file)).mode & 0o777)),
    write: async (value: unknown) => {
      await mkdir(path.dirname(config), { recursive: true });
      await writeFile(config, JSON.stringify(value), { mode: 0o644 });
    },
    run: async (engineSpec: EngineSpec, given: Partial<StepContext> = {}) =>
      (await registryLogins.run(contextOver(connection, { engineSpec, ...given }), signal)).effect,
    [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose](),
  };
}

describe("the logins of a machine", () => {
  it("are written once, for root alone, and are in no word of a command", async () => {
    await using machine = await openMachine();
    expect(await machine.run(withLogins)).toBe("changed");
    expect(await machine.read()).toEqual({ auths: ours });
    expect(await machine.modes()).toEqual([0o600, 0o600]);
    expect(await machine.run(withLogins)).toBe("unchanged");
    expect(new Set(machine.argvs)).toEqual(new Set(["sh -s --"]));
  });

  it("leave the host's own ones alone, also once the file has none any more", async () => {
    await using machine = await openMachine();
    const own = { auths: { "own.example": { auth: "b3du" } }, detachKeys: "ctrl-q" };
    await machine.write(own);
    await machine.run(withLogins);
    expect(await machine.read()).toEqual({ ...own, auths: { ...own.auths, ...ours } });
    const next = logins.slice(0, 1).map((login) => ({ ...login, password: new Secret("hunter3") }));
    expect(await machine.run({ ...anyEngine, registries: next })).toBe("changed");
    const auths = { ...own.auths, "registry.example:5000": { auth: base64("shop:hunter3") } };
    expect(await machine.read()).toEqual({ ...own, auths });
    expect(await machine.run(anyEngine)).toBe("changed");
    expect(await machine.read()).toEqual(own);
    expect(await machine.owned()).toBeUndefined();
  });

  it("give the host its own login for the same registry back", async () => {
    await using machine = await openMachine();
    const own = { auths: { "registry.example:5000": { auth: "b3du" } } };
    await machine.write(own);
    await machine.run(withLogins);
    expect(await machine.read()).toEqual({ auths: ours });
    await machine.run({ ...anyEngine, registries: logins.map((one) => ({ ...one, password: new Secret("hunter3") })) });
    await machine.run(anyEngine);
    expect(await machine.read()).toEqual(own);
  });

  it("leave no file where there was none", async () => {
    await using machine = await openMachine();
    await machine.run(withLogins);
    await machine.run(anyEngine);
    expect([await machine.read(), await machine.owned()]).toEqual([undefined, undefined]);
  });

  it.each([
    ["a store for all", { credsStore: "pass" }, "credsStore"],
    ["a helper for one", { credHelpers: { "registry.example:5000": "ecr-login" } }, "credHelpers"],
  ])("are refused where the client does not look: %s", async (_what, config, key) => {
    await using machine = await openMachine();
    await machine.write(config);
    await expect(machine.run(withLogins)).rejects.toMatchObject({
      code: "engine.unfit",
      message: `node1: ${key} in /root/.docker/config.json overrides the logins of engine.registries`,
    });
    expect(await machine.run(anyEngine)).toBe("unchanged");
  });

  it("are looked at only where there are some", () => {
    const due = (engineSpec: EngineSpec, hasLogins: boolean) =>
      registryLogins.isDue?.(
        contextOver(new ScriptedConnection([]), { engineSpec, facts: { ...bareHost, hasLogins } }),
      );
    expect([due(anyEngine, false), due(anyEngine, true), due(withLogins, false)]).toEqual([false, true, true]);
  });
});
