import { expect, it } from "vitest";
import { startRegistry } from "../support/registry.ts";
import { openRig } from "../support/rig.ts";

const groups = "groups:\n  spare: { role: none, machines: m1 }\n";

it("apt goes through the proxy of the file, and a swarm's own connections never do, even to public addresses", async () => {
  await using rig = await openRig("proxied", groups);
  expect((await rig.up()).code).toBe(0);
  const machine = await rig.machine("m1");
  const gateway = (await machine.run("ip", "route", "show", "default")).split(" ")[2] ?? "";
  await using proxy = await startRegistry(gateway);
  await rig.describe(`engine: { proxy: { http: "http://me:hunter2@${gateway}:${proxy.port}" } }\n${groups}`);
  expect((await rig.belt("bootstrap", "m1")).code).toBe(0);

  const token = `SWMTKN-1-${"0".repeat(50)}-${"0".repeat(25)}`;
  await machine.run("ip", "address", "add", "192.0.2.1/32", "dev", "lo"); // where nobody listens
  const joined = await machine.script(`docker swarm join --token ${token} 192.0.2.1:2377 2>&1 || true`);
  expect(joined).toContain("dial tcp 192.0.2.1:2377: connect: connection refused");
  expect(proxy.asked).toEqual([]);

  await rig.belt("upgrade", "engine", "m1", "--yes"); // asks apt for newer engines
  expect(proxy.asked).toContainEqual(expect.stringMatching(/^GET http:.*\/InRelease proxy=me:hunter2$/));

  const before = proxy.asked.length;
  const engine = `engine: { proxy: { http: "http://me:hunter2@${gateway}:${proxy.port}" } }`;
  await rig.describe(`${engine}\nhost: { packages: [jq] }\n${groups}`);
  await rig.up();
  expect(proxy.asked.slice(before)).toContainEqual(expect.stringMatching(/^GET http:.* proxy=me:hunter2$/));
});
