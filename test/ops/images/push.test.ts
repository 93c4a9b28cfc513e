import { writeFile } from "node:fs/promises";
import path from "node:path";
import { PassThrough, Readable } from "node:stream";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { findPushable, pushImages } from "../../../src/ops/images/push.ts";
import { openCalls } from "../../../src/swarm/api/client.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import * as hostFiles from "../../../src/util/fs/host-files.ts";
import { FakeClock } from "../../support/clock.ts";
import { testDependencies } from "../../support/dependencies.ts";
import { FakeDaemon } from "../../support/fake-daemon.ts";
import { savedFiles, sha256, tarOf } from "../../support/layered-image.ts";
import { temporaryFolder } from "../../support/temporary.ts";

// What real engines cannot be made to do. test/long/push.test.ts has the rest.
const signal = new AbortController().signal;
const image = { names: ["web:1"], layers: [Buffer.from("layer")], architecture: "amd64" };
const stored = {
  Id: "sha256:1",
  Os: "linux",
  Architecture: "amd64",
  RootFS: { Layers: [`sha256:${sha256("layer")}`] },
};

let folder: Awaited<ReturnType<typeof temporaryFolder>>;
beforeAll(async () => {
  folder = await temporaryFolder();
});
afterAll(() => folder[Symbol.asyncDispose]());

/** Pushes to one node, whose engine answers a load in this way and never has an image. */
function pushTo(onLoad, { until = signal, ...options }, change = {}) {
  const daemon = new FakeDaemon();
  const replies = { "/version": { Version: "29", ApiVersion: "1.45", Os: "linux", Arch: "amd64" }, "/images/json": [] };
  daemon.handler = ({ path: full }) => {
    const call = full.replace("/v1.45", "");
    if (call === "/images/load") return onLoad();
    const body = call === "/info" ? { Swarm: { LocalNodeState: "active" } } : replies[call];
    return body ? { body } : { status: 404, body: { message: "No such image" } };
  };
  const machine = { name: "node1", state: { kind: "running" } };
  const session = { machine, ...openCalls({ name: "node1", dial: daemon.dial, clock: systemClock }) };
  const context = { deps: testDependencies(folder.path, change), sessions: { open: async () => session } };
  const observed = { machines: [{ name: "node1", machine }], nodes: [], leader: {} };
  const done = pushImages(context, { images: [], observed, to: ["node1"], ...options }, until);
  return { daemon, done: done.finally(() => session.calls[Symbol.asyncDispose]()) };
}

const input = (...images) => Readable.from([tarOf(savedFiles(...images))]);

describe("an engine that does not load the image", () => {
  it.each([
    ['{"errorDetail":{"message":"invalid diffID"}}', "engine.refused", "invalid diffID"],
    [
      '{"stream":"Error unpacking image x: no space left on device"}',
      "disk.full",
      "not enough disk space to load web:1",
    ],
    ['{"stream":"Loaded image ID: sha256:1"}', "engine.refused", "the expected image is missing after the load"],
  ])("is a failure, and gets no name: %s", async (body, code, message) => {
    const { daemon, done } = pushTo(() => ({ body }), { input: input(image) });
    expect(await done).toMatchObject([{ images: [], error: { code, message: expect.stringContaining(message) } }]);
    expect(daemon.requests.filter((request) => request.path.endsWith("/tag"))).toEqual([]);
  });

  it("is one failure, though its reply is cut off after the error", async () => {
    const reply = { body: '{"errorDetail":{"message":"invalid diffID"}}\n', headers: { "content-length": "999" } };
    const { daemon, done } = pushTo(() => reply, { input: input(image) });
    expect(await done).toMatchObject([{ error: { code: "engine.refused" } }]);
    daemon.hangUp();
    await vi.waitFor(() => expect(daemon.open.size).toBe(0));
  });

  it("is given up if it stays silent", async () => {
    const clock = new FakeClock();
    const onLoad = vi.fn(() => new Promise(() => {}));
    const { done } = pushTo(onLoad, { input: input(image) }, { clock });
    await vi.waitFor(() => expect(onLoad).toHaveBeenCalled());
    await clock.advance(61_000);
    expect((await done)[0].error).toMatchObject({
      code: "timeout",
      message: "sending web:1 to node1 made no progress for 60 s",
    });
  });
});

describe("the images of a tar", () => {
  const unnamed = { ...image, names: [] };
  const other = { ...unnamed, layers: [] };

  it.each([
    [[image], ["api"], "the input has no image api"],
    [[image], ["Web"], '"Web" is not a valid image name'],
    [[unnamed], [], "the input has an image without a name"],
    [[image, other], [], "the input has an image without a name"],
    [[unnamed, other], ["web"], "the input has an image without a name"],
  ])("are not guessed: %#", async (images, names, message) => {
    const { daemon, done } = pushTo(vi.fn(), { input: input(...images), images: names });
    await expect(done).rejects.toMatchObject({ code: "usage.invalid", message });
    expect(daemon.dials).toBe(0);
  });

  it.each([
    [unnamed, "api:2"],
    [image, "docker.io/library/web:1"],
  ])("are found by a name: %#", async (saved, name) => {
    const { daemon, done } = pushTo(() => ({}), { input: input(saved), images: [name] });
    await done;
    const asked = daemon.requests.map((request) => request.path).join();
    expect(asked).toMatch(new RegExp(`localhost:1/${name.includes("api") ? "api" : "web"}:\\w{16}/json`));
  });

  it("are not waited for after an interrupt", async () => {
    const [stalled, interrupt] = [new PassThrough(), new AbortController()];
    const { done } = pushTo(vi.fn(), { input: stalled, until: interrupt.signal });
    await vi.waitFor(() => expect(stalled.listenerCount("readable")).toBe(1));
    interrupt.abort(new Error("Ctrl-C"));
    await expect(done).rejects.toThrow("Ctrl-C");
  });

  it.each([
    ["absent.tar", "there is no file"],
    [".", "is a folder"],
  ])("need a file: %s", async (file, message) => {
    await expect(pushTo(vi.fn(), { input: file }).done).rejects.toThrow(message);
  });
});

describe("the local engine", () => {
  const envFor = (name) => ({ env: { DOCKER_HOST: `unix://${path.join(folder.path, name)}` } });

  it("gives references for the names that it has, and is asked for nothing else", async () => {
    const daemon = new FakeDaemon();
    daemon.handler = (request) => (request.path.includes("/web:1/") ? { body: stored } : { status: 404 });
    await using _ = await daemon.listen(path.join(folder.path, "own.sock"));
    const deps = testDependencies(folder.path, envFor("own.sock"));
    const found = await findPushable({ deps }, { images: ["web:1", "db", "Bad name", "web:1"], platforms: [] }, signal);
    expect([...found]).toMatchObject([["web:1", { reference: expect.stringMatching(/^localhost:1\/web:\w{16}$/) }]]);
    expect(daemon.requests).toHaveLength(2);

    await expect(pushTo(vi.fn(), { images: ["web.tar"] }, envFor("own.sock")).done).rejects.toMatchObject({
      message: "the local engine has no image web.tar",
      hint: "To push an image archive: belt push --input web.tar",
    });
  });

  it.each([
    ["a socket that nobody serves", () => envFor("absent.sock")],
    ["no docker client", () => ({ env: { PATH: folder.path } })],
    ["no docker client for its address", () => ({ env: { PATH: folder.path, DOCKER_HOST: "ssh://builder.invalid" } })],
  ])("is named, with a way out: %s", async (_, change) => {
    await writeFile(path.join(folder.path, "absent.sock"), "");
    // Without a client, belt would find an engine of this host at its default socket.
    using _absent = vi.spyOn(hostFiles, "pathExists").mockResolvedValue(false);
    await expect(
      findPushable({ deps: testDependencies(folder.path, change()) }, { images: ["web"], platforms: [] }, signal),
    ).rejects.toMatchObject({
      code: "engine.unreachable",
      hint: expect.stringContaining("belt push --input FILE"),
    });
  });
});
