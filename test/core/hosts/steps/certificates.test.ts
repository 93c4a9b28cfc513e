import { createHash } from "node:crypto";
import { describe, expect, it } from "vitest";
import { certificates } from "../../../../src/core/hosts/steps/certificates.ts";
import { createAuthority } from "../../../../src/pki/create-authority.ts";
import { FakeClock } from "../../../support/clock.ts";
import { ScriptedConnection } from "../../../support/scripted-connection.ts";
import { anyEngine, contextOver, machine, wordAuthority } from "../../../support/step-context.ts";

const signal = () => AbortSignal.timeout(60_000);
const command = "read the certificates";
const base64 = (text: string) => Buffer.from(text).toString("base64");
const subject = "node1 10.0.0.5";

const good = {
  certificate: base64(`good for ${subject}`),
  authority: base64(wordAuthority.certificatePem),
  keyMode: "600:0",
  whole: "yes",
};

function machineWith(said: Readonly<Record<string, string>>) {
  const stdout = Object.entries(said).map(([key, value]) => `belt.${key}=${value}\n`);
  return new ScriptedConnection([
    { command, answer: { stdout: stdout.join("") } },
    { command: "write the certificates", answer: {} },
  ]);
}

/** The files that the scripts write, in order. */
function filesOn({ commands }: ScriptedConnection) {
  const staged = commands.flatMap(({ stdin }) => [...stdin.matchAll(/^stage (\S+) (\S+) (\d+)$/gm)]);
  return staged.map(([, path, content = "", mode]) => ({
    path,
    content: Buffer.from(content, "base64").toString(),
    mode,
  }));
}

describe("certificates", () => {
  it("that are good are left alone, after one look", async () => {
    const connection = machineWith(good);
    expect(await certificates.run(contextOver(connection), signal())).toEqual({
      effect: "unchanged",
      detail: "for node1, 10.0.0.5",
    });
    expect(connection.commands).toHaveLength(1);
  });

  it("of the first release, which named all addresses and localhost, are left alone", async () => {
    const certificate = base64("good for node1 localhost 10.0.0.5 203.0.113.5 127.0.0.1");
    const context = contextOver(machineWith({ ...good, certificate }));
    expect(await certificates.run(context, signal())).toMatchObject({ effect: "unchanged" });
  });

  it.each([
    ["are not there", {}],
    ["do not name an address of the machine", { ...good, certificate: base64("good for node1") }],
    ["could pose as something else", { ...good, certificate: base64(`good for ${subject} localhost`) }],
    ["are of another cluster", { ...good, authority: base64("another authority") }],
    ["have a key that is missing or damaged", { ...good, whole: "" }],
    ["others could replace", { ...good, writable: "yes" }],
    ["have a key that others could read", { ...good, keyMode: "644:0" }],
  ])("that %s are issued anew, by one script", async (_, said) => {
    const connection = machineWith(said);
    expect(await certificates.run(contextOver(connection), signal())).toMatchObject({ effect: "changed" });
    expect(connection.commands).toHaveLength(2);
    expect(filesOn(connection).map(({ path, mode }) => [path, mode])).toEqual([
      ["/etc/docker/beltkit/ca.pem", "644"],
      ["/etc/docker/beltkit/server-cert.pem", "644"],
      ["/etc/docker/beltkit/server-key.pem", "600"],
      ["/etc/docker/beltkit/issued.sha256", "600"],
    ]);
  });

  it("are written with their digests last, as sha256sum reads them", async () => {
    const connection = machineWith({});
    await certificates.run(contextOver(connection), signal());
    const written = filesOn(connection).slice(0, 3);
    const lines = written.map(
      ({ path, content }) => `${createHash("sha256").update(content).digest("hex")}  ${path}\n`,
    );
    expect(filesOn(connection)[3]?.content).toBe(lines.join(""));
  });

  it("send no key in the words of a command", async () => {
    const connection = machineWith({});
    await certificates.run(contextOver(connection), signal());
    expect(filesOn(connection)[2]?.content).toContain("the key");
    expect(connection.commands.map(({ argv }) => argv.join(" "))).toEqual(["sh -s --", "sh -s --"]);
  });

  it("name each address once where a machine has one only", async () => {
    const connection = machineWith({});
    const one = { ...machine, publicAddress: "10.0.0.5" };
    const engineSpec = { ...anyEngine, api: "operators" } as const;
    await certificates.run(contextOver(connection, { machine: one, engineSpec }), signal());
    expect(filesOn(connection)[1]?.content).toBe("good for node1 10.0.0.5");
  });

  it.each([
    ["members", "node1 10.0.0.5"],
    ["operators", "node1 10.0.0.5 203.0.113.5"],
    ["loopback", "node1 localhost 127.0.0.1"],
  ] as const)("name the addresses at which clients connect: with engine.api: %s, %s", async (api, words) => {
    const connection = machineWith({});
    await certificates.run(contextOver(connection, { engineSpec: { ...anyEngine, api } }), signal());
    expect(filesOn(connection)[1]?.content).toBe(`good for ${words}`);
  });

  it("tell the day from which they are replaced, whether they were there or not", async () => {
    const clock = new FakeClock(Date.UTC(2026, 0, 1));
    const authority = createAuthority({ commonName: "belt shop", clock });
    const issued = authority.issueServer([machine.name], ["10.0.0.5"]).certificatePem;
    const there = { ...good, certificate: base64(issued), authority: base64(authority.certificatePem) };
    for (const [said, effect] of [[there, "unchanged"] as const, [{}, "changed"] as const]) {
      const context = contextOver(machineWith(said), { authority });
      expect(await certificates.run(context, signal())).toMatchObject({ effect });
      expect(context.facts.certificateRenewal).toBe("2026-12-02");
    }
  });

  it("are not asked for where the endpoint is off", async () => {
    const connection = new ScriptedConnection([]);
    const context = contextOver(connection, { engineSpec: { ...anyEngine, api: "off" } });
    expect(await certificates.run(context, signal())).toMatchObject({ effect: "unchanged" });
  });
});
