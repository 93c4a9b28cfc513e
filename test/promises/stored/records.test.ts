/** The samples are what 9cd58e40 wrote on real machines, and how it listed that. */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import path from "node:path";
import { expect, it } from "vitest";
import { renderConfig, requireKnownRecords } from "../../../src/core/resources/haproxy/config.ts";
import { isInStep } from "../../../src/core/resources/haproxy/host.ts";
import { parseReading } from "../../../src/core/resources/haproxy/reading.ts";
import { choose } from "../../../src/ops/volumes/backup/catalog.ts";
import { draftFlags, listingOf } from "../../../src/ops/volumes/backup/restic.ts";
import { readVolumeRecord } from "../../../src/ops/volumes/record.ts";
import { docker } from "../../../src/providers/docker/index.ts";
import { localContext } from "../../support/local.ts";
import { aProviderSpec } from "../../support/provider-spec.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const { signal } = new AbortController();
const sample = (name: string) => readFileSync(path.join(import.meta.dirname, "samples", `9cd58e40-${name}`), "utf8");
const { snapshots, backups, labels } = JSON.parse(sample("volumes.json"));

it("HAProxy's file without a version needs no change, and gains only the version with the next one", () => {
  const text = sample("haproxy.cfg");
  const fields = { config: [btoa(text)], running: [/description (\w+)/.exec(text)[1]], boot: ["yes"], ipv6: ["yes"] };
  const reading = parseReading(new Map(Object.entries(fields)));
  requireKnownRecords(text, "lb1");
  expect(isInStep(reading, reading.setup)).toBe(true);
  expect(renderConfig(reading.setup, reading).text).toBe(text.replace('{"revision"', '{"format":1,"revision"'));
});

it("snapshots without a version are listed as they were, and new ones have the same tags and the version", () => {
  expect(listingOf(snapshots, "store")).toEqual({ backups, drafts: [] });
  const { id: _, ...backup } = backups[0];
  expect(
    draftFlags(backup)
      .match(/\w+=[^,']+/g)
      .sort(),
  ).toEqual([...snapshots[0].tags.slice(1), "format=1"].sort());
});

it("snapshots of a newer version are in no list, and an older one never stands in for them unasked", () => {
  const newer = ["belt", "belt-draft"].map((tag) => ({
    ...snapshots[0],
    id: "f".repeat(64),
    tags: [tag, ...snapshots[0].tags.slice(1), "format=2"],
  }));
  const catalog = { ...listingOf([...snapshots, ...newer], "store"), store: { name: "store" } };
  expect(catalog).toMatchObject({ backups, drafts: [], newer: { code: "state.newer" } });
  expect(() => choose(catalog, "sample", {})).toThrow("wrote the backup ffffffff");
  expect(choose(catalog, "sample", { backup: backups[0].id })).toEqual(backups);
});

it("the record of volumes opens whole, with its unfinished move", async () => {
  const record = await readVolumeRecord({ configs: { list: async () => [{ labels }] } }, signal);
  expect(record).toEqual(JSON.parse(labels["belt.volumes"]));
});

/** The provider beside an engine of this name, which has the recorded containers and is known only from engine.json. */
async function onDocker(Name: string, work) {
  const { containers, inspected, engineFile, listed } = JSON.parse(sample("docker.json"));
  await using folder = await temporaryFolder();
  const socket = path.join(folder.path, "docker.sock");
  const replies = {
    json: containers,
    info: { Name },
    version: { Version: "26.1.5", ApiVersion: "1.45", MinAPIVersion: "1.24" },
  };
  await using server = createServer(({ url }, response) => {
    const reply = inspected.find(({ Id }) => url.includes(Id)) ?? replies[path.basename(url.split("?")[0])];
    response.setHeader("Api-Version", "1.45").end(JSON.stringify(reply ?? "OK"));
  });
  await once(server.listen(socket), "listening");
  writeFileSync(path.join(folder.path, "engine.json"), engineFile.replace(/unix:[^"]+/, `unix://${socket}`));
  const context = localContext({ DOCKER_HOST: `unix://${socket}.other` });
  await using provider = await docker.open({ ...context, cluster: { name: "shop", folder: folder.path } });
  await work({ provider, clusterId: containers[0].Labels["beltkit.cluster"], listed });
}

it("machines on Docker are listed as they were, and their ports need no change", () =>
  onDocker("desk", async ({ provider, clusterId, listed }) => {
    const [{ id, name, group, image, privateAddress }] = listed;
    expect(await provider.list(clusterId, signal)).toMatchObject([
      { id, name, group, image, privateAddress, port: 29274 },
    ]);
    const ports = [
      { port: 8080, protocol: "tcp" },
      { port: 5353, protocol: "udp" },
    ];
    expect(await provider.published(clusterId, signal)).toEqual(
      ports.map((one) => ({ ...one, at: { address: "127.0.0.1", port: one.port } })),
    );
    const publish = ports.map(({ port, protocol }) => ({ from: port, to: port, protocol, groups: [group] }));
    expect(
      await provider.shared.inspect(aProviderSpec([], { clusterId, groups: [group], firewall: { publish } }), signal),
    ).toEqual([]);
  }));

it("on Colima, their UDP port is not said to answer", () =>
  onDocker("colima-work", async ({ provider, clusterId }) => {
    const caveats = (await provider.published(clusterId, signal)).map(({ caveat }) => caveat);
    expect(caveats).toEqual([undefined, expect.stringContaining("--port-forwarder grpc")]);
  }));
