import { expect, it, vi } from "vitest";
import { ScriptedHook } from "../../../../src/config/read/hook-script.ts";
import { runHook } from "../../../../src/core/hosts/steps/hooks.ts";
import { Secret } from "../../../../src/util/secret.ts";
import { ScriptedConnection } from "../../../support/scripted-connection.ts";
import { anyEngine } from "../../../support/step-context.ts";

it("the error of a hook shows no registry's password, however short, and no token", async () => {
  const stderr = "first\nlogin with pw1 or pw1-long failed, and so did SWMTKN-1-49nj1-8vxv8";
  const connection = new ScriptedConnection([{ command: "run the hook", answer: { code: 1, stderr } }]);
  const registries = ["pw1", "pw1-long"].map((password) => ({
    server: `${password.length}.example.com`,
    username: "anna",
    password: new Secret(password),
  }));
  const hook = { name: "beforeJoin", text: new Secret("log in"), engine: { ...anyEngine, registries } } as const;
  await expect(runHook(connection, hook, AbortSignal.timeout(60_000))).rejects.toMatchObject({
    message:
      "node1: the hook beforeJoin exited with code 1: login with [secret] or [secret] failed, and so did [secret]",
  });
});

it("a hook is sent as its script, with the machine's name", async () => {
  const connection = new ScriptedConnection([{ command: "run the hook", answer: { code: 0 } }]);
  const exec = vi.spyOn(connection, "exec");
  const hook = { name: "healthy", text: new ScriptedHook("text", "script"), engine: anyEngine } as const;
  await runHook(connection, hook, AbortSignal.timeout(60_000));
  const sent = JSON.stringify(exec.mock.calls);
  expect(sent).toContain("export BELT_HOOK=healthy BELT_HOOK_MACHINE=node1");
  expect(sent).toContain(btoa("script"));
});
