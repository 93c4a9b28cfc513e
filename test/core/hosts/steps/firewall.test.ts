import { createHash } from "node:crypto";
import { describe, expect, it } from "vitest";
import { linkRules } from "../../../../src/core/hosts/firewall/link-rules.ts";
import { firewallRules } from "../../../../src/core/hosts/firewall/rules.ts";
import { filesOf } from "../../../../src/core/hosts/firewall/scripts.ts";
import { firewall } from "../../../../src/core/hosts/steps/firewall.ts";
import type { HostFirewallSpec } from "../../../../src/core/hosts/steps/step.ts";
import { type ScriptedCommand, ScriptedConnection } from "../../../support/scripted-connection.ts";
import { contextOver } from "../../../support/step-context.ts";

const signal = () => AbortSignal.timeout(60_000);
const spec = { operators: ["203.0.113.7/32"], engineForOperators: false, engineForMembers: true, publish: [] };
const common = { firewall: spec, group: "workers", members: ["10.0.0.5", "10.0.0.6"] };
const own = firewallRules({ ...common, sshPort: 2222, outsideBridges: ["br-lan"] });
const links = linkRules({ ...common, links: ["eth1"] });
const outside = { bridge: "br-lan", link: "eth1" };
const good = {
  nft: "yes",
  loaded: "aa",
  recorded: "aa",
  files: sha256(filesOf({ own, links })),
  wanted: "yes",
  kept: "yes",
  ...outside,
};

function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

function said(fields: Readonly<Record<string, string>>): ScriptedCommand {
  const lines = Object.entries(fields).map(([key, value]) => `belt.${key}=${value}\n`);
  return { command: "read the firewall", answer: { stdout: lines.join("") } };
}

const arrival = "203.0.113.7 50000 10.0.0.5 2222";
const arrives: ScriptedCommand = { command: "SSH_CONNECTION", answer: { stdout: arrival } };

interface Scene {
  readonly fields: Readonly<Record<string, string>>;
  readonly more?: readonly ScriptedCommand[];
  readonly file?: HostFirewallSpec["spec"] | "none";
}

async function run({ fields, more = [], file = spec }: Scene) {
  const isAsked = file !== "none" && fields["connection"] === undefined; // how we arrive
  const connection = new ScriptedConnection([said(fields), ...(isAsked ? [arrives] : []), ...more]);
  const fresh = new ScriptedConnection([{ command: "confirm the firewall", answer: {} }]);
  let changes = 0;
  const hostFirewall: HostFirewallSpec = {
    spec: file === "none" ? undefined : file,
    members: async () => ["10.0.0.6", "10.0.0.5"],
    reconnect: async () => fresh,
  };
  const beforeChange = async () => {
    changes += 1;
  };
  const result = await firewall.run(contextOver(connection, { hostFirewall, beforeChange }), signal());
  expect(connection.unused).toEqual([]);
  return { effect: result.effect, changes, confirmed: fresh.unused.length === 0, connection };
}

const load: ScriptedCommand = { command: "load the firewall on trial", answer: {} };

describe("the firewall of a host", () => {
  it("that is loaded, and loaded again at boot, is left alone after one look", async () => {
    expect(await run({ fields: good })).toMatchObject({ effect: "unchanged", changes: 0, confirmed: false });
  });

  it("takes one question less where the login user is root, whose scripts know how we arrive", async () => {
    expect(await run({ fields: { ...good, connection: arrival } })).toMatchObject({ effect: "unchanged" });
  });

  it.each([
    ["is not there", { nft: "yes" }],
    ["was emptied by somebody", { ...good, loaded: "" }],
    ["was changed by hand", { ...good, loaded: "bb" }],
    ["is another one, or has another unit", { ...good, files: "cc" }],
    ["would not be loaded at boot", { ...good, wanted: "" }],
    ["nobody would put back", { ...good, kept: "" }],
    ["has not seen a new link", { ...good, link: "eth2" }],
    ["is still on trial by a run that was cut off", { ...good, trial: "yes" }],
  ])("that %s is put on trial and confirmed", async (_, fields) => {
    const result = await run({ fields: { ...outside, ...fields }, more: [load] });
    expect(result).toMatchObject({ effect: "changed", changes: 1, confirmed: true });
    expect(result.connection.commands.at(-1)?.stdin).toContain(Buffer.from(own).toString("base64"));
  });

  it("gets nft first where the host has none", async () => {
    const result = await run({ fields: outside, more: [{ command: "install nft", answer: {} }, load] });
    expect(result.effect).toBe("changed");
  });

  it("is refused where there is no nft and no apt", async () => {
    await expect(
      run({ fields: outside, more: [{ command: "install nft", answer: { code: 3 } }] }),
    ).rejects.toMatchObject({
      code: "host.unfit",
      hint: expect.stringContaining("nftables"),
    });
  });

  it("is taken away where the file has none any more", async () => {
    const more = [{ command: "take the firewall away", answer: {} }];
    expect(await run({ fields: good, more, file: "none" })).toMatchObject({ effect: "changed", changes: 1 });
  });

  it("that never was there needs nothing where the file has none", async () => {
    expect(await run({ fields: { nft: "yes" }, file: "none" })).toMatchObject({ effect: "unchanged", changes: 0 });
  });
});
