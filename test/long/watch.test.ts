import { once } from "node:events";
import { createServer } from "node:http";
import path from "node:path";
import { json } from "node:stream/consumers";
import { expect, it } from "vitest";
import { openCluster } from "../../src/index.ts";
import { endingOf, openRig } from "../support/rig.ts";

const patiently = { timeout: 150_000, interval: 1000 };

it("belt watch restarts a machine whose engine is down, recreates one that is gone, and leaves a stopped one alone", async () => {
  const alerts: string[] = [];
  await using webhook = createServer(async (request, response) => {
    alerts.push((await json(request)).text);
    response.end();
  });
  await once(webhook.listen(0, "127.0.0.1"), "listening");
  const { port } = webhook.address();
  await using rig = await openRig(
    "watched",
    `watch: { restartAfter: 10s, notify: { webhook: "http://127.0.0.1:${port}/hook" } }
groups:
  managers: { role: manager, machines: mg1, availability: drain }
  workers: { role: worker, machines: node1, labels: { disk: ssd } }
  others: { role: worker, machines: node2 }
`,
  );
  expect(endingOf(await rig.up())).toBe("done");
  expect(endingOf(await rig.up())).toBe("unchanged");
  expect((await rig.belt("watch", "status")).code).toBe(6);
  expect((await rig.belt("stop", "node2", "--yes")).code).toBe(0);
  const metrics = `127.0.0.2:${port}`;
  const watcher = rig.start("watch", "--metrics", metrics);
  try {
    const worker = async () => (await rig.list()).find(({ name }) => name === "node1");
    await expect.poll(async () => (await rig.belt("watch", "status")).code, patiently).toBe(0);
    const { id } = await worker();

    await (await rig.machine("node1")).script("systemctl stop docker.socket docker");
    await expect.poll(() => alerts, patiently).toHaveLength(2);
    expect(await worker()).toMatchObject({ id, node: { status: "ready" } });

    await removeAtProvider(rig, "node1");
    await expect.poll(() => alerts, patiently).toHaveLength(4);
    expect(await worker()).toMatchObject({ id: expect.not.stringMatching(id), node: { status: "ready" } });
    const nodes =
      "docker node inspect -f '{{.Description.Hostname}} {{.Spec.Availability}} {{.Status.State}}' $(docker node ls -q) | sort";
    expect(await (await rig.machine("mg1")).script(nodes)).toBe(
      "mg1 drain ready\nnode1 active ready\nnode2 active down\n",
    );
    expect(alerts.map((text) => text.replace(/^\S+ /, ""))).toEqual([
      "node1 is down; it is being restarted",
      "resolved: node1 is down; it is being restarted",
      "node1 is gone; it is being recreated",
      "resolved: node1 is gone; it is being recreated",
    ]);
    const text = await (await fetch(`http://${metrics}/metrics`)).text();
    expect(text).toMatch(/^belt_watch_repairs_total\{.*\} 2$/m);
    expect(text).toMatch(/^belt_watch_machines\{.*group="others",state="held"\} 1$/m);
  } finally {
    watcher.interrupt();
    const { code, stdout } = await watcher.ended;
    expect.soft([code, stdout]).toEqual([130, expect.not.stringContaining("error")]);
  }
});

/** As from a cloud's console: the swarm and the journal are told nothing. */
async function removeAtProvider(rig, name) {
  const { signal } = new AbortController();
  await using cluster = await openCluster({ name: rig.name, cwd: path.resolve(rig.state, "../..") });
  const provider = await cluster.provider();
  const machines = (await provider.list(cluster.id, signal)).filter((machine) => machine.name === name);
  expect(await provider.remove(machines, signal)).toMatchObject([{ kind: "removed" }]);
}
