import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { DnsContext, RecordSet, Zone } from "../../src/providers/dns/dns.ts";
import { dns } from "../../src/providers/dns/rfc2136/index.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { describeDnsService } from "../contract/dns.ts";
import { type Bind, startBind } from "../support/bind.ts";
import { openRig } from "../support/rig.ts";

const signal = new AbortController().signal;
const contextOf = ({ env }: Bind): DnsContext => ({ clock: systemClock, random: Math.random, env });

/** A faulty link to a server: `pass` gets each message of a reply, and returns what arrives, or nothing to end the connection. */
async function openLink({ port }: Bind) {
  const link = { pass: (message: Buffer, _index: number): Buffer | undefined => message };
  const server = createServer((client) => {
    const upstream = connect(port, "127.0.0.1");
    let [rest, index] = [Buffer.alloc(0), 0];
    client.on("error", () => {}).on("close", () => upstream.destroy());
    client.pipe(upstream).on("error", () => client.destroy());
    upstream.on("data", (chunk: Buffer) => {
      rest = Buffer.concat([rest, chunk]);
      while (rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE(0) && !client.writableEnded) {
        const whole = rest.subarray(0, 2 + rest.readUInt16BE(0));
        rest = rest.subarray(whole.length);
        const passed = link.pass(whole, index++);
        if (passed) client.write(passed);
        else client.end();
      }
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  return Object.assign(link, { port: (server.address() as AddressInfo).port });
}

const isUpdate = (message: Buffer): boolean => (message.readUInt8(4) & 0x78) === 5 << 3;

describeDnsService(
  dns,
  async () => {
    const bind = await startBind();
    const link = await openLink(bind);
    return {
      ...bind,
      context: contextOf(bind),
      options: { ...bind.options, port: link.port },
      loseNextReply: () => {
        link.pass = (message) => {
          if (!isUpdate(message)) return message;
          link.pass = (later) => later;
          return undefined;
        };
      },
      breakListing: () => {
        link.pass = () => undefined;
      },
    };
  },
  { manySets: 5, detectsChanges: true },
);

describe("RFC 2136 with BIND", () => {
  const open = async (bind: Bind, options: object = {}, context: Partial<DnsContext> = {}): Promise<Zone> => {
    const wish = { zone: bind.zone, options: { ...bind.options, ...options } };
    const zone = await dns.zone({ ...contextOf(bind), ...context }, wish, signal);
    if (!zone) throw new Error("the zone was not found");
    return zone;
  };
  const address = (name: string): RecordSet => ({ name, type: "A", ttl: 60, values: ["192.0.2.1"] });

  test("says what is wrong with a key, a secret, a clock or a permission", async () => {
    await using bind = await startBind();
    const late = { ...systemClock, now: () => Date.now() + 600_000 };
    const reader = await open(bind, { keyName: "reader" });
    for (const [attempt, said] of [
      [() => open(bind, { keyName: "other" }), "has no key other with the algorithm hmac-sha256 (BADKEY)"],
      [() => open(bind, { algorithm: "hmac-sha512" }), "(BADKEY)"],
      [() => open(bind, {}, { env: { BELT_TSIG_SECRET: "b3RoZXI=" } }), "has another secret for the key belt (BADSIG)"],
      [() => open(bind, {}, { env: {} }), "BELT_TSIG_SECRET is not set"],
      [() => open(bind, {}, { env: { BELT_TSIG_SECRET: '"b3RoZXI=";' } }), "BELT_TSIG_SECRET is not base64"],
      [() => open(bind, {}, { clock: late }), "by more than 5 minutes (BADTIME)"],
      [() => reader.list(signal), "did not transfer the zone example.test: the key reader may not do that (REFUSED)"],
      [
        () => reader.change([{ after: address("www") }], signal),
        "did not update the zone example.test: the key reader",
      ],
    ] as const)
      await expect(attempt()).rejects.toMatchObject({
        code: "provider.requirements",
        message: expect.stringContaining(said),
      });
  });

  test("names each record that the key may not change, and changes none in finding out", async () => {
    await using bind = await startBind("example.test", ["old CNAME elsewhere.invalid."]);
    const zone = await open(bind);
    const listed = await zone.list(signal);
    const allowed = [{ after: address("www") }, { before: listed.find(({ name }) => name === "old") }];
    const closed = ["closed", "a.closed"].map((name) => ({ after: address(name) }));
    await expect(zone.change([...allowed, ...closed], signal)).rejects.toThrow(
      "may not change closed.example.test A, a.closed.example.test A (REFUSED)",
    );
    expect(await zone.list(signal)).toEqual(listed);
    await zone.change(allowed, signal);
  });

  test("reads a transfer of many messages, and refuses one with a message that is damaged, missing or cut off", async () => {
    const hosts = Array.from({ length: 5000 }, (_, index) => `host${index} A 198.51.100.7`);
    await using bind = await startBind("example.test", hosts);
    const link = await openLink(bind);
    const zone = await open(bind, { port: link.port });
    expect(await zone.list(signal)).toHaveLength(5002);
    const damaged = (message: Buffer): Buffer =>
      message.fill(8, message.indexOf(Buffer.of(198, 51, 100, 7)) + 3, message.indexOf(Buffer.of(198, 51, 100, 7)) + 4);
    for (const [at, fault, said] of [
      [0, damaged, "signature does not match"],
      [2, damaged, "signature does not match"],
      [2, () => Buffer.alloc(0), "signature does not match"],
      [2, () => undefined, "the connection ended before the reply did"],
    ] as const) {
      link.pass = (message, index) => (index === at ? fault(message) : message);
      await expect(zone.list(signal)).rejects.toThrow(said);
    }
  });

  test("does not believe a reply that has lost its signature", async () => {
    await using bind = await startBind();
    const link = await openLink(bind);
    link.pass = (message) => message.fill(0, 12, 14); // the number of additional records
    await expect(open(bind, { port: link.port })).rejects.toThrow("did not sign its reply");
  });

  test("fails where the server would drop a record beside a CNAME and report success", async () => {
    await using bind = await startBind("example.test", ["www CNAME other.example.", "mail MX 10 other.example."]);
    const zone = await open(bind);
    for (const after of [address("www"), { ...address("mail"), type: "CNAME", values: ["a.example"] }])
      await expect(zone.change([{ after }], signal)).rejects.toThrow("changed its records meanwhile");
  });

  test("takes as many addresses for a name as the plug-in says, and no more", async () => {
    await using bind = await startBind();
    const zone = await open(bind);
    const values = Array.from({ length: (dns.mostAddresses ?? 0) + 1 }, (_, index) => `192.0.2.${index}`);
    await zone.change([{ after: { ...address("full"), values: values.slice(1) } }], signal);
    await expect(zone.change([{ after: { ...address("over"), values } }], signal)).rejects.toThrow("(SERVFAIL)");
  });

  test("makes more changes than fit into one message", async () => {
    await using bind = await startBind();
    const zone = await open(bind);
    const changes = Array.from({ length: 1000 }, (_, index) => ({ after: address(`host${index}`) }));
    await zone.change(changes, signal);
    expect(await zone.list(signal)).toHaveLength(1002);
  });
});

test("records come, follow their machines and go, and a stranger's records survive", { timeout: 900_000 }, async () => {
  await using bind = await startBind("example.test", ["@ MX 10 mail", '@ TXT "v=spf1 -all"', "mail A 198.51.100.7"]);
  vi.stubEnv("BELT_TSIG_SECRET", bind.env.BELT_TSIG_SECRET);
  onTestFinished(() => void vi.unstubAllEnvs());
  const file = (workers: string, records: string): string => `groups:
  managers: { role: manager, machines: mg1 }
  workers: { role: worker, machines: "${workers}" }
dns:
  provider: rfc2136
  zone: example.test
  ttl: 2
  options: ${JSON.stringify(bind.options)}
  records: { ${records} }
`;
  const names = '"@": workers, "*.apps": workers, admin: mg1';
  await using rig = await openRig("names", file("node[1:2]", `${names}, mail: workers`));
  const addresses = async (...machines: readonly string[]): Promise<readonly string[]> =>
    (await rig.list())
      .flatMap((one) => (machines.includes(one.name) ? (one.publicAddress ?? one.privateAddress) : []))
      .sort();
  const succeeds = async (...words: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await rig.belt(...words);
    expect(code, stderr).toBe(0);
    return `${stdout}${stderr}`;
  };

  const refused = await rig.belt("up", "--yes");
  expect(refused.stderr).toMatch(/cluster\.yml:12:\d+.*mail\.example\.test has somebody else's A record/);
  expect(await bind.dig("_belt", "TXT")).toEqual([]);

  await rig.describe(file("node[1:2]", names));
  expect(await succeeds("up", "--yes")).toContain("point *.apps.example.test at the group workers");
  expect(await bind.dig("@")).toHaveLength(2);
  expect(await bind.dig("@")).toEqual(await addresses("node1", "node2"));
  expect(await bind.dig("shop.apps")).toEqual(await addresses("node1", "node2"));
  expect(await bind.dig("admin")).toEqual(await addresses("mg1"));
  expect(await succeeds("plan")).not.toContain("example.test");

  await succeeds("stop", "node2", "--yes");
  expect(await bind.dig("@")).toEqual(await addresses("node1"));
  await succeeds("start", "node2");
  expect(await bind.dig("@")).toEqual(await addresses("node1", "node2"));

  await succeeds("rm", "node1", "--yes");
  expect(await bind.dig("@")).toEqual(await addresses("node2"));
  await rig.describe(file("node[2:3]", '"@": workers, "*.apps": workers'));
  await succeeds("up", "--yes");
  expect(await bind.dig("@")).toHaveLength(2);
  expect(await bind.dig("@")).toEqual(await addresses("node2", "node3"));
  expect([await bind.dig("admin"), await bind.dig("_belt.admin", "TXT")]).toEqual([[], []]);

  await succeeds("down", "names", "--yes");
  const left = await (await dns.zone(contextOf(bind), { zone: bind.zone, options: bind.options }, signal))?.list(
    signal,
  );
  expect(left?.map(({ name, type }) => `${name} ${type}`).sort()).toEqual(["@ MX", "@ NS", "@ SOA", "@ TXT", "mail A"]);
  expect([await bind.dig("@"), await bind.dig("mail")]).toEqual([[], ["198.51.100.7"]]);
});
