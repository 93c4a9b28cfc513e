import { describe, expect, it } from "vitest";
import { parseHostArguments } from "../../../../src/core/hosts/adopt/host-arguments.ts";

describe("a host as a user types it", () => {
  it.each([
    ["203.0.113.11", { address: "203.0.113.11" }],
    ["box1", { address: "box1" }],
    ["ops@box1.example", { address: "box1.example", user: "ops" }],
    ["box1:2222", { address: "box1", port: 2222 }],
    ["mg1=ops@203.0.113.11:2222", { name: "mg1", address: "203.0.113.11", user: "ops", port: 2222 }],
    ["fd00::5", { address: "fd00::5" }],
    ["[fd00::5]:2222", { address: "fd00::5", port: 2222 }],
    ["ssh://ops@box1:2222", { address: "box1", user: "ops", port: 2222 }],
    ["ssh://[fd00::5]/", { address: "fd00::5" }],
    ["ssh://CORP%5Cjane@box1", { address: "box1", user: "CORP\\jane" }],
    ["CORP\\Jane.Doe@box1", { address: "box1", user: "CORP\\Jane.Doe" }],
    ["mg1=jane@corp.example@box1:22", { name: "mg1", address: "box1", user: "jane@corp.example", port: 22 }],
  ])("%s", (word, host) => {
    const [only, ...others] = parseHostArguments([word]);
    expect(others).toEqual([]);
    expect(JSON.parse(JSON.stringify(only))).toEqual(host);
  });

  it("may be a range of names that ssh knows", () => {
    expect(parseHostArguments(["box[1:3]", "db1"]).map(({ address }) => address)).toEqual([
      "box1",
      "box2",
      "box3",
      "db1",
    ]);
  });

  it.each([
    ["ops@box[1:2]:2222", ["ops@box1:2222", "ops@box2:2222"]],
    ["10.0.0.[11:12]", ["10.0.0.11", "10.0.0.12"]],
    ["mg[1:2]=10.0.0.[11:12]", ["mg1=10.0.0.11", "mg2=10.0.0.12"]],
    ["{a,b}.rack[1:2].example", ["a.rack1.example", "a.rack2.example", "b.rack1.example", "b.rack2.example"]],
    ["box1..2", ["box1", "box2"]],
  ])("%s is the same as each host by itself", (range, single) => {
    expect(parseHostArguments([range])).toEqual(parseHostArguments(single));
  });

  it.each([
    ["mg[1:3]=10.0.0.[11:12]", '"mg[1:3]=10.0.0.[11:12]" has 3 names for 2 hosts'],
    ["box[1:", '"box[1:" is not a host'],
    ["a[1:9999].b[1:9999]", '"a[1:9999].b[1:9999]" expands to more than 10000 hosts'],
  ])("%s is refused with the reason", (word, message) => {
    expect(() => parseHostArguments([word])).toThrow(expect.objectContaining({ code: "usage.invalid", message }));
  });

  it.each(["-oProxyCommand=x", "a b", "MG1=x@", "@", "root@-x"])("is not %s", (word) => {
    expect(() => parseHostArguments([word])).toThrow(expect.objectContaining({ code: "usage.invalid" }));
  });
});
