/** A simulated fleet behind a fake DigitalOcean, in a network namespace of its own. It answers each message with what belt has asked. */
import { execFileSync } from "node:child_process";
import { systemClock } from "../../../src/util/async/clock.ts";
import { goodToken, startDigitalOcean } from "../clouds/digitalocean/fake-digitalocean.ts";
import { publicRange } from "../clouds/paper-hosts.ts";
import { Fleet } from "./fleet.ts";
import { serveSsh } from "./serve-ssh.ts";

execFileSync("ip", ["link", "set", "lo", "up"]);
execFileSync("ip", ["route", "add", "local", publicRange, "dev", "lo"]);
const fleet = new Fleet(systemClock);
const cloud = await startDigitalOcean({
  clock: systemClock,
  hosts: fleet.hosts,
  dropletLimit: 20_000,
  timings: { activeMs: 1000, addressMs: 500, actionMs: 100, releasedMs: 100, firewallMs: 100 },
  // Each command keeps to the rate limit by itself; together, one after the other, they would not.
  budgets: { hour: { limit: 1e6, windowMs: 3_600_000 }, minute: { limit: 1e6, windowMs: 60_000 } },
});
await serveSsh(fleet);

/** What one worker was asked, and what the managers were asked about it. */
let calls: object[] = [];
const sample = "node1";
fleet.onCall = ({ name }, call) => {
  if (name === sample || call.path.includes(`/nodes/${sample}-`)) calls.push({ ...call, isManager: name !== sample });
};

process.on("message", ({ tasks }) => {
  if (tasks !== undefined) fleet.deploy(tasks);
  const ready = fleet.nodes.filter(({ status }) => status === "ready").length;
  process.send?.({ ...fleet.takeCounts(), cloudCalls: cloud.ledger.entries.length, ready, calls });
  cloud.ledger.clear();
  calls = [];
});
process.on("disconnect", () => process.exit());
process.send?.({ DIGITALOCEAN_ACCESS_TOKEN: goodToken, BELT_DIGITALOCEAN_ENDPOINT: cloud.url });
