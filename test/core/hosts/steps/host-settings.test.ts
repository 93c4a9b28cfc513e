import { expect, it } from "vitest";
import { hostSettings } from "../../../../src/core/hosts/steps/host-settings.ts";
import { ScriptedConnection } from "../../../support/scripted-connection.ts";
import { contextOver } from "../../../support/step-context.ts";

const signal = AbortSignal.timeout(60_000);
const typo = "net.ipv4.ip_forwrd";
const ofHost = "net.ipv4.neigh.default.gc_thresh1";
const hostSpec = { sysctl: { [typo]: "1", [ofHost]: "8192" }, packages: [], files: [], hooks: {} };

it("says which setting a container does not know, unless only its host can have it", async () => {
  const stdout = `belt.unknown=${typo}\nbelt.unknown=${ofHost}\n`;
  const context = contextOver(new ScriptedConnection([{ command: typo, answer: { stdout } }]), { hostSpec });
  expect(await hostSettings.run(context, signal)).toMatchObject({ effect: "changed" });
  expect(context.notes).toEqual([
    `is a container and cannot set ${ofHost}: the values of the container's host apply`,
    `has no kernel setting ${typo}: check the name in host.sysctl of the cluster file`,
  ]);
});

it("names the machine whose kernel does not know a setting", async () => {
  const answer = { code: 1, stdout: `the kernel has no setting ${typo}\n` };
  const context = contextOver(new ScriptedConnection([{ command: typo, answer }]), { hostSpec });
  await expect(hostSettings.run(context, signal)).rejects.toMatchObject({
    code: "host.unfit",
    message: `node1: the kernel has no setting ${typo}`,
  });
});
