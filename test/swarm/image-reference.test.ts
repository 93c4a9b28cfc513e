import { expect, it } from "vitest";
import { isPushedReference, parseImageName, referenceOf, sharedLayers } from "../../src/swarm/image-reference.ts";

const image = {
  os: "linux",
  architecture: "amd64",
  diffIds: ["sha256:a", "sha256:b"],
  settings: { Cmd: ["web"], ExposedPorts: { "80/tcp": {} }, Healthcheck: { Test: ["CMD", "true"] } },
};
const reference = (name, change = {}) => referenceOf(parseImageName(name), { ...image, ...change });

it.each([
  ["web", "web:latest", "web"],
  ["docker.io/library/web:1", "web:1", "web"],
  ["docker.io/shop/web:1", "shop/web:1", "shop/web"],
  ["localhost:1/web:1", "localhost:1/web:1", "web"],
  ["Registry.example:5000/a/b__c:V1", "Registry.example:5000/a/b__c:V1", "registry.example-5000/a/b__c"],
  [`web:1@sha256:${"0".repeat(64)}`, undefined, "web"],
])("%s is tagged %s, and has a reference below %s", (name, tagged, path) => {
  expect(parseImageName(name)?.tagged).toBe(tagged);
  expect(reference(name).replace(/:\w+$/, "")).toBe(`localhost:1/${path}`);
  expect([isPushedReference(reference(name)), isPushedReference(name)]).toEqual([true, false]);
  expect(reference(reference(name))).toBe(reference(name));
});

it.each(["", "Web", "web:", "a b", "../containers", "web?x=1", "web/", `sha256:${"0".repeat(64)}`, "0".repeat(64)])(
  "%j is no name",
  (name) => expect(parseImageName(name)).toBeUndefined(),
);

it("keeps the reference if an engine only writes the same settings in its own way", () => {
  const own = { Hostname: "", Image: "sha256:c", Tty: false, Env: null, Labels: {}, User: "", Entrypoint: [] };
  const settings = { ...own, ...image.settings, Healthcheck: { Retries: 0, Test: ["CMD", "true"] } };
  expect(reference("web:2", { settings })).toBe(reference("web:1"));
});

it.each([
  { diffIds: ["sha256:a", "sha256:c"] },
  { architecture: "arm64" },
  ...[{ Cmd: ["other"] }, { Env: ["A=1"] }, { ExposedPorts: { "81/tcp": {} } }, { Labels: { a: "" } }].map((one) => ({
    settings: { ...image.settings, ...one },
  })),
])("changes the reference with %j", (change) => expect(reference("web", change)).not.toBe(reference("web")));

it("shares layers only from the lowest up", () => {
  const shared = (other) => sharedLayers(["a", "b", "c"], [...other]);
  expect(["", "xbc", "axc", "ab", "abc", "abcd"].map(shared)).toEqual([0, 0, 1, 2, 3, 3]);
});
