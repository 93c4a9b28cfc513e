import { expect, test } from "vitest";
import { besideMoto } from "../support/clouds/aws/beside-moto.ts";
import type { Moto } from "../support/clouds/aws/moto.ts";
import { live, type Outcome } from "../support/clouds/aws/moto-life.ts";

const hosts = (machines: string): string =>
  `groups: { hosts: { role: bare, machines: "${machines}", zones: [a, b, c] } }\n`;
const dns = (records: string): string => `dns: { zone: example.com, records: { ${records} } }\n`;
const names = dns('"@": balancer, "*.apps": balancer, admin: hosts');
const first = `${hosts("node[1:2]")}${names}balancer: { groups: [hosts], ports: [80, { port: 443, to: 8443 }] }\n`;
const changed = `${hosts("node[2:3]")}${names}balancer:
  groups: [hosts]
  ports: [{ port: 443, to: 9443 }, 5432]
  check: { port: 8080, path: /ping }
  proxyProtocol: true
  drain: 5s
`;
const without = `${hosts("node[2:3]")}${dns("admin: hosts")}`;
// Another name: moto refuses to create a record set again that it has deleted.
const anew = `${hosts("node[2:3]")}${dns("www: balancer, admin: hosts")}balancer: { groups: [hosts], ports: [80] }\n`;

await besideMoto(import.meta.filename, (moto) => {
  test("makes, changes and removes a cluster's network, key, firewall, balancer and records on moto", () =>
    clusterLife(moto));
  test("makes a disk, grows it, hands it to a successor, keeps it and deletes it on moto", () => diskLife(moto));
});

async function clusterLife(moto: Moto): Promise<void> {
  const change = "up --yes --allow-remove --allow-data-loss";
  const steps = [
    { line: "plan", text: first },
    { line: "up --yes", text: first },
    { line: "up --yes", text: first },
    { line: change, text: changed },
    { line: "up --yes", text: changed },
    { line: change, text: without },
    { line: "up --yes", text: anew },
    { line: "down shop --yes", text: anew },
  ];
  const outcomes = await live(moto, steps);
  for (const [index, { line }] of steps.entries())
    expect(outcomes[index]?.code, `belt ${line}\n${outcomes[index]?.printed}`).toBe(0);
  const [planned, made, again, moved, movedAgain, bare, back, gone] = outcomes;
  const stranger = { "mail.example.com. A": ["203.0.113.25"] };
  const empty = {
    instances: {},
    disks: [],
    balancers: [],
    targetGroups: 0,
    ports: {},
    records: stranger,
    vpcs: 0,
    keys: 0,
    securityGroups: 0,
  };
  const addressesIn = (outcome?: Outcome) => Object.values(outcome?.account.instances ?? {}).sort();

  expect(planned?.printed).toContain("create a balancer for 80/tcp, 443/tcp in front of hosts");
  expect(planned?.account).toEqual(empty);

  const name = made?.account.balancers[0]?.name;
  const usual = { check: "TCP", targets: ["node1", "node2"], "deregistration_delay.timeout_seconds": "30" };
  expect(made?.account).toMatchObject({
    balancers: [{ zones: ["us-east-1a", "us-east-1b"] }],
    ports: { 80: { ...usual, to: 80 }, 443: { ...usual, to: 8443 } },
    records: {
      ...stranger,
      "example.com. A": [`${name}.`],
      "*.apps.example.com. A": [`${name}.`],
      "admin.example.com. A": addressesIn(made),
    },
    vpcs: 1,
    keys: 1,
    securityGroups: 2,
  });
  expect(again?.printed).toContain("Nothing changed");
  expect(again?.account).toEqual(made?.account);

  const proxied = { check: "HTTP", targets: ["node2", "node3"], "proxy_protocol_v2.enabled": "true" };
  expect(moved?.account).toMatchObject({
    balancers: [{ name, zones: ["us-east-1a", "us-east-1b", "us-east-1c"] }],
    targetGroups: 2,
    ports: { 443: { ...proxied, to: 9443 }, 5432: { ...proxied, to: 5432 } },
    records: { "admin.example.com. A": addressesIn(moved) },
  });
  expect(Object.keys(moved?.account.ports ?? {})).toEqual(["443", "5432"]);
  expect(movedAgain?.printed).toContain("Nothing changed");

  expect(bare?.account).toMatchObject({ balancers: [], targetGroups: 0, securityGroups: 1 });
  expect(bare?.account.records).not.toHaveProperty(["example.com. A"]);
  expect(back?.account).toMatchObject({ balancers: { length: 1 }, ports: { 80: { targets: ["node2", "node3"] } } });
  expect(gone?.account).toEqual(empty);
}

async function diskLife(moto: Moto): Promise<void> {
  const file = (zone: string, size: number): string =>
    `groups: { db: { role: bare, machines: db1, zones: [${zone}], disks: { data: { size: ${size}, mount: /srv/data } } } }\n`;
  const later = ["up --yes", "rm db1 --yes --allow-data-loss", "up --yes", "down shop --yes", "disk rm db1/data --yes"];
  const steps = [{ line: "up --yes", text: file("b", 10) }, ...later.map((line) => ({ line, text: file("a, b", 20) }))];
  const outcomes = await live(moto, steps);
  for (const [index, { line }] of steps.entries())
    expect(outcomes[index]?.code, `belt ${line}\n${outcomes[index]?.printed}`).toBe(0);
  const { VolumeId } = outcomes[0]?.account.disks[0] ?? {};
  const disk = { VolumeId, Size: 20, VolumeType: "gp3", Encrypted: true, AvailabilityZone: "us-east-1b", isNew: false };
  const [held, free] = [["db1"], []].map((holders) => ({ ...disk, holders }));
  expect(outcomes.map(({ account }) => account.disks)).toEqual([
    [{ ...held, Size: 10 }],
    [held],
    [free],
    [held],
    [free],
    [],
  ]);
}
