import { describe, expect, it } from "vitest";
import { configureEngine } from "../../../../src/core/hosts/engine/configure-engine.ts";
import { flagConflicts } from "../../../../src/core/hosts/inspect/engine-flags.ts";
import { runApt } from "../../../../src/core/hosts/packages/apt.ts";
import { proxyDropIn, proxyVariables } from "../../../../src/core/hosts/steps/proxy.ts";
import { scriptSource } from "../../../../src/core/hosts/steps/script.ts";
import { runProcess } from "../../../../src/util/process/processes.ts";
import { ScriptedConnection } from "../../../support/scripted-connection.ts";
import { anyEngine, aProxy, bareHost, contextOver, engineThat } from "../../../support/step-context.ts";

const signal = () => AbortSignal.timeout(60_000);
const base64 = (text: string) => Buffer.from(text).toString("base64");
const behind = { ...anyEngine, api: "off", proxy: aProxy } as const;
const text = proxyVariables(behind) ?? "";

const packaged = { "service.LoadState": "loaded", "service.ActiveState": "active", "service.UnitFileState": "enabled" };
const withProxy = { ...packaged, proxy: base64(text), proxyDropIn: base64(proxyDropIn), applied: "yes" };

/** Configures an engine whose host says this, and gives the result and the script that changed it. */
async function configured(said: Readonly<Record<string, string>>, engineSpec: typeof anyEngine) {
  const stdout = Object.entries(said).map(([key, value]) => `belt.${key}=${value}\n`);
  const connection = new ScriptedConnection([
    { command: "# beltkit: read the engine's configuration", answer: { stdout: stdout.join("") } },
    { command: "# beltkit: configure the engine", answer: {} },
  ]);
  const version = () => ({ version: "26.1.5", apiVersion: "1.45", os: "linux", architecture: "amd64" });
  const context = contextOver(connection, {
    engineSpec,
    engine: engineThat({ version }),
    facts: { ...bareHost, engineVersion: "26.1.5" },
  });
  const { effect } = await configureEngine.run(context, signal());
  expect(connection.commands.flatMap(({ argv }) => argv).join(" ")).not.toContain("hunter2");
  return { effect, script: connection.commands[1]?.stdin ?? "" };
}

describe("the proxy of an engine", () => {
  it("is a file that only root reads, which the engine's unit names, and needs a restart", async () => {
    const { effect, script } = await configured(packaged, behind);
    expect(effect).toBe("changed");
    expect(script).toContain(`stage /etc/docker/beltkit/proxy.env ${base64(text)} 600\n`);
    expect(script).toContain(`stage /etc/systemd/system/docker.service.d/90-beltkit.conf ${base64(proxyDropIn)}\n`);
    expect(script).toContain("systemctl stop docker.service");
    expect(proxyDropIn).toContain("EnvironmentFile=-/etc/docker/beltkit/proxy.env\n");
  });

  it("is left alone where it is as it should be, and replaced where its password changed", async () => {
    expect((await configured(withProxy, behind)).effect).toBe("unchanged");
    const old = { ...withProxy, proxy: base64(text.replace("hunter2", "hunter1")) };
    expect((await configured(old, behind)).script).toContain(base64(text));
  });

  it("is taken away with the key of the file", async () => {
    const { script } = await configured(withProxy, { ...anyEngine, api: "off" });
    expect(script).toContain("rm -f /etc/systemd/system/docker.service.d/90-beltkit.conf\n");
    expect(script).toContain("rm -f /etc/docker/beltkit/proxy.env\n");
  });

  it("does not go together with an option of the unit that overrides it", () => {
    const flag = { name: "http-proxy", value: "http://me:hunter2@other.example", place: "docker.service:9" };
    expect(flagConflicts([flag], behind, "26.1.5")).toEqual([
      "--http-proxy (docker.service:9), which overrides engine.proxy",
    ]);
    expect(flagConflicts([flag], anyEngine, "26.1.5")).toEqual([]);
  });
});

describe("apt behind a proxy", () => {
  const sent = async (engineSpec: typeof anyEngine) => {
    const connection = new ScriptedConnection([{ command: "# beltkit: try", answer: {} }]);
    await runApt({ connection, engineSpec }, { title: "try", text: "env", args: ["docker.io"] }, signal());
    const [command] = connection.commands;
    return { argv: command?.argv, stdin: command?.stdin ?? "" };
  };

  it("gets it as variables, in no word of a command", async () => {
    const { argv, stdin } = await sent(behind);
    expect(argv).toEqual(["sh", "-s", "--", "docker.io"]);
    const { stdout } = await runProcess(["sh", "-s"], { stdin, signal: signal(), env: { PATH: process.env["PATH"] } });
    expect(stdout.split("\n")).toEqual(
      expect.arrayContaining([
        "http_proxy=http://me:hunter2@proxy.example:3128",
        "https_proxy=http://tls.example:3128",
        expect.stringMatching(/^no_proxy=localhost,.*,10\.0\.0\.0\/8,.*,\.corp\.example$/),
      ]),
    );
  });

  it("gets nothing where there is none", async () => {
    expect((await sent(anyEngine)).stdin).toBe(scriptSource({ title: "try", text: "env" }));
  });
});
