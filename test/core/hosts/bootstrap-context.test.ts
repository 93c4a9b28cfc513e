import { expect, it } from "vitest";
import { bootstrapContext } from "../../../src/core/hosts/bootstrap-context.ts";
import { testDependencies } from "../../support/dependencies.ts";
import { ScriptedConnection } from "../../support/scripted-connection.ts";
import { contextOver } from "../../support/step-context.ts";

it("a command that was stopped, and has lost the lock meanwhile, sends a machine neither scripts nor files", async () => {
  const { signal } = new AbortController();
  const over = new ScriptedConnection([{ command: /./, answer: {}, times: 4 }]);
  const { machine, engine, engineSpec, authority, beforeChange } = contextOver(over);
  let isLost = false;
  const mayGoOn = async (): Promise<void> => {
    if (isLost) throw new Error("the lock is lost");
  };
  const options = { deps: testDependencies("/"), engineSpec, authority, beforeChange, mayGoOn };
  const { connection } = bootstrapContext(options, { machine, engine, connection: over });
  const send = () => connection.exec(["sh", "-s"], { signal, stdin: "true" });
  const write = () => connection.writeFile("/etc/file", "text", 0o600, signal);
  await Promise.all([send(), write()]);
  isLost = true;
  for (const sending of [send(), write()]) await expect(sending).rejects.toThrow("the lock is lost");
});
