import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { firstCandidates, successorsOf } from "../../../src/ops/tasks/forward/choose.ts";
import { FrameReader, frameHeader, kinds, windowBytes } from "../../../src/ops/tasks/forward/frames.ts";
import { checkPorts, parsePorts, portRefused } from "../../../src/ops/tasks/forward/ports.ts";

describe("the ports of a forward", () => {
  it("are read alone or as pairs, with any number of free ones", () => {
    expect(parsePorts(["5432", "8080:80", "0:80", ":81"])).toEqual([
      { local: 5432, remote: 5432 },
      { local: 8080, remote: 80 },
      { local: 0, remote: 80 },
      { local: 0, remote: 81 },
    ]);
  });

  it.each([
    [["http"], '"http" is not a port'],
    [["0.0.0.0:80:80"], "names an address, but belt listens only on 127.0.0.1"],
    [["53/udp"], "is not a port to forward"],
    [["0"], "0 is not a port from 1 to 65535"],
    [["65536:80"], "65536 is not a port"],
    [["80", "80:81"], "the local port 80 is given twice"],
    [[], "no port was given"],
  ])("are refused as %j", (words, message) => {
    expect(() => parsePorts(words)).toThrow(message);
  });

  it("are whole numbers in the library too", () => {
    expect(() => checkPorts([{ remote: 80.5 }])).toThrow("80.5 is not a port");
  });

  it.each([
    [[], "", "nothing listens on port 80 of web.1 on node1, or on any other TCP port there"],
    [[81, 443], "", "nothing listens on port 80 of web.1 on node1; the task listens on 81, 443"],
    [[80], "", "cannot connect to port 80 of web.1 on node1"],
    [[], "Too many open files", "cannot connect to port 80 of web.1 on node1: Too many open files"],
  ])("are explained by what listens (%j) and the error (%j)", (listening, error, message) => {
    expect(portRefused({ name: "web.1", nodeName: "node1" }, 80, { listening, error }).message).toBe(message);
  });
});

describe("the frames of a relay", () => {
  /** Data may arrive in any pieces. */
  const bytewise = (frames) =>
    frames.flatMap((frame) =>
      frame.kind === kinds.data ? [...frame.payload].map((byte) => ({ id: frame.id, byte })) : [frame],
    );

  it("arrive complete and in order, wherever the stream is split", async () => {
    const frame = fc.record({
      kind: fc.constantFrom(...Object.values(kinds)),
      id: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
      payload: fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes)),
    });
    await fc.assert(
      fc.property(fc.array(frame), fc.integer({ min: 1, max: 100 }), (frames, size) => {
        const bytes = Buffer.concat(
          frames.flatMap(({ kind, id, payload }) => [frameHeader(kind, id, payload.length), payload]),
        );
        const reader = new FrameReader();
        const read = [];
        for (let at = 0; at < bytes.length; at += size) read.push(...reader.push(bytes.subarray(at, at + size)));
        expect(bytewise(read)).toEqual(bytewise(frames));
      }),
    );
  });

  it("are refused by their header if they are larger than a window", () => {
    const header = frameHeader(kinds.data, 1, windowBytes + 1);
    expect(() => new FrameReader().push(header)).toThrow(`a frame of ${windowBytes + 1} bytes`);
  });
});

describe("the task of a forward", () => {
  const task = (service, slot, nodeName, change = {}) => ({
    id: `id${slot}${nodeName}`,
    name: `${service}.${slot || nodeName}`,
    service: { name: service },
    slot,
    nodeName,
    state: "running",
    desiredState: "running",
    containerId: "c",
    ...change,
  });

  it("runs, is healthy, and is not being stopped", () => {
    const good = task("web", 3, "a");
    const others = [task("web", 1, "a", { desiredState: "shutdown" }), task("web", 2, "a", { state: "starting" })];
    expect(firstCandidates("web", [...others, good])).toEqual([good]);
    expect(() => firstCandidates("web", others)).toThrow("no task of web is running");
    expect(() => firstCandidates("web", [])).toThrow("web has no tasks");
  });

  it("is never guessed among the services of a stack", () => {
    const stack = [task("shop_db", 1, "a"), task("shop_web", 1, "a")];
    expect(() => firstCandidates("shop", stack)).toThrow("the stack shop has several services: shop_db, shop_web");
    const own = task("shop", 1, "a");
    expect(firstCandidates("shop", [own, ...stack])).toEqual([own]);
  });

  it.each([
    ["web", ["id1b", "id2a"]],
    ["web.1", ["id1b"]],
    ["web.a", ["id2a"]],
    ["id1a", ["id1b"]],
  ])("named %s is followed by %j", (name, ids) => {
    const later = [task("web", 1, "b"), task("web", 2, "a"), task("db", 1, "a")];
    expect(later.filter(successorsOf(name, task("web", 1, "a"))).map(({ id }) => id)).toEqual(ids);
  });
});
