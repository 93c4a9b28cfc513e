import { expect, it } from "vitest";
import type { HostFacts } from "../../../../src/core/hosts/inspect/facts.ts";
import { closedInput, isFiltered, swarmPorts } from "../../../../src/core/hosts/steps/swarm-ports.ts";
import { BeltError } from "../../../../src/util/errors.ts";
import { ScriptedConnection } from "../../../support/scripted-connection.ts";
import { bareHost, contextOver, machine } from "../../../support/step-context.ts";

const signal = () => AbortSignal.timeout(60_000);
const existing = {
  way: { address: "box1", user: undefined, port: undefined, jump: undefined },
  taken: false,
  node: undefined,
  hostname: "box1",
  jump: undefined,
};
/** What DigitalOcean's image with Docker lets in. */
const marketplace = ["tcp 2375", "tcp 2376"];

it.each<[string, readonly string[] | undefined, boolean]>([
  ["ufw is off", undefined, false],
  ["nothing is let in", [], true],
  ["only the engine's ports are", marketplace, true],
  ["all is", ["any any"], false],
  ["the ports are, by ranges and lists", ["tcp 22,2377", "any 7000:8000", "udp 4789"], false],
  ["one is missing", ["tcp 2377,7946", "udp 7946"], true],
])("is due only where ufw closes a port of the swarm: %s", (_, ufw, isDue) => {
  const at = (given: object) =>
    swarmPorts.isDue?.(
      contextOver(new ScriptedConnection([]), {
        isNode: true,
        facts: { ...bareHost, ufw, swarmState: false },
        ...given,
      }),
    );
  expect(at({})).toBe(isDue);
  const inSwarm = { facts: { ...bareHost, ufw, swarmState: true } };
  // The book's `docker swarm init` and `join` on machines that belt created need the ports too.
  for (const given of [inSwarm, { isNode: false }]) expect(at(given)).toBe(isDue);
  const host = { ...machine, given: existing };
  expect(at({ machine: host })).toBe(isDue);
  for (const given of [inSwarm, { isNode: false }]) expect(at({ machine: host, ...given })).toBe(false);
});

const zone = { isDefault: false, interfaces: [], hasSources: false, allowed: [] };
const docker = { ...zone, name: "docker", interfaces: ["docker0"], allowed: ["any any"] };
const trusted = { ...zone, name: "trusted", allowed: ["any any"] };
const usual = { ...zone, name: "public", isDefault: true, allowed: ["tcp 22"] };

it.each<[string, Partial<HostFacts>, boolean]>([
  ["there is none", {}, false],
  ["ufw is on", { ufw: marketplace }, true],
  ["ufw lets all in", { ufw: ["any any"] }, false],
  ["the policy of INPUT is DROP", { dropsInput: true }, true],
  ["firewalld has its usual zones", { firewalld: [docker, trusted, usual] }, true],
  ["a link is trusted", { firewalld: [docker, { ...trusted, interfaces: ["eth0"] }, usual] }, false],
])("says whether a host's own firewall closes what it does not name: %s", (_, facts, expected) => {
  expect(isFiltered({ ...bareHost, ...facts })).toBe(expected);
});

it("opens them on the private network of a machine that was created for the cluster", async () => {
  const connection = new ScriptedConnection([{ command: "open the swarm's ports in ufw", answer: {} }]);
  const facts = { ...bareHost, ufw: marketplace, networks: ["10.0.0.0/24"] };
  const context = contextOver(connection, { facts });
  expect(await swarmPorts.run(context, signal())).toEqual({
    effect: "changed",
    detail: "ufw allows swarm traffic on eth0",
  });
  expect(connection.commands[0]?.stdin).toContain(
    ["port 2377,7946 proto tcp", "port 4789,7946 proto udp", "proto esp"]
      .map((what) => `ufw allow in on eth0 from 10.0.0.0/24 to any ${what}`)
      .join(" &&\n"),
  );
});

it("opens the port that the swarm's overlay traffic has", async () => {
  const connection = new ScriptedConnection([{ command: "open the swarm's ports in ufw", answer: {} }]);
  const context = contextOver(connection, { facts: { ...bareHost, ufw: ["any 2377,4789,7946"] }, dataPathPort: 7789 });
  expect(swarmPorts.isDue?.({ ...context, isNode: true })).toBe(true);
  await swarmPorts.run(context, signal());
  expect(connection.commands[0]?.stdin).toContain("port 7789,7946 proto udp");
});

it("opens them in firewalld for the private network alone, in the zone of its link", async () => {
  const connection = new ScriptedConnection([{ command: "open the swarm's ports in firewalld", answer: {} }]);
  const firewalld = [
    { ...zone, name: "public", isDefault: true, allowed: ["any any"] },
    { ...zone, name: "internal", interfaces: ["eth0"], allowed: ["tcp 22"] },
  ];
  const facts = { ...bareHost, firewalld, networks: ["10.9.0.0/24", "10.0.0.0/24"] };
  const context = contextOver(connection, { facts, isNode: true });
  expect(swarmPorts.isDue?.(context)).toBe(true);
  await swarmPorts.run(context, signal());
  const [rule, esp] = ['service name="docker-swarm"', 'protocol value="esp"'].map(
    (what) => `rule family="ipv4" source address="10.0.0.0/24" ${what} accept`,
  );
  expect(connection.commands[0]?.stdin).toContain(
    `firewall-cmd -q --zone=internal '--add-rich-rule=${rule}' '--add-rich-rule=${esp}' &&\nfirewall-cmd -q --permanent --zone=internal '`,
  );
});

it.each([
  ["an existing host, whose firewall is its owner's", { given: existing }, "in on eth0 from any to any"],
  ["a machine without a private network", { privateAddress: undefined }, "ufw allow from any to any"],
])("leaves %s alone, and says what to type", async (_, change, command) => {
  const context = contextOver(new ScriptedConnection([]), {
    machine: { ...machine, ...change },
    facts: { ...bareHost, ufw: marketplace },
  });
  await expect(swarmPorts.run(context, signal())).rejects.toMatchObject({
    code: "host.unfit",
    message:
      "node1: ufw blocks 2377/tcp, 7946/tcp, 7946/udp, 4789/udp, which the other machines of the swarm must reach",
    hint: expect.stringContaining(command),
  });
});

it("lets in the hosts of the file that are outside of the private network, too", async () => {
  const facts = { ...bareHost, ufw: marketplace, networks: ["10.0.0.0/24"] };
  const otherHosts = ["10.0.0.6", "198.51.100.7", "box3"];
  const context = contextOver(new ScriptedConnection([]), {
    machine: { ...machine, given: existing },
    facts,
    otherHosts,
  });
  const error: unknown = await swarmPorts.run(context, signal()).catch((caught: unknown) => caught);
  const { hint = "" } = error instanceof BeltError ? error : {};
  expect(new Set(hint.match(/(?<= from )\S+/g))).toEqual(new Set(["10.0.0.0/24", "198.51.100.7"]));
  const closed = { ...context, isNode: true, facts: { ...facts, ufw: undefined } };
  const commandsFor = (closedBy: string) =>
    closedInput({ ...closed, facts: { ...closed.facts, closedBy } }).map(({ fix }) => fix);
  expect(commandsFor("iptables")[0]).toContain("sudo iptables -I INPUT -s 10.0.0.0/24,198.51.100.7 -p esp -j ACCEPT");
  expect(commandsFor("inet filter input")[0]).toContain(
    "sudo nft insert rule inet filter input ip saddr '{ 10.0.0.0/24, 198.51.100.7 }' meta l4proto esp accept",
  );
});
