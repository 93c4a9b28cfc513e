import { once } from "node:events";
import { createServer } from "node:http";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { firstTemplate } from "../../src/api/first-template.ts";
import { docker } from "../../src/providers/docker/index.ts";
import { judgeTrial } from "../../src/providers/docker/requirements.ts";
import { localContext } from "../support/local.ts";
import { aProviderSpec } from "../support/provider-spec.ts";
import { temporaryFolder } from "../support/temporary.ts";

const { signal } = new AbortController();

/** The problems of three machines on an engine that says this of itself. It must be asked for no change. */
async function problemsOn({ info = {}, version = {}, networks = [], options = {}, more = {}, isOff = false }) {
  await using folder = await temporaryFolder();
  const socket = path.join(folder.path, "docker.sock");
  const changes = [];
  const replies = {
    info: { OSType: "linux", MemTotal: 2 ** 33, SecurityOptions: ["name=seccomp,profile=builtin"], ...info },
    version: {
      Version: "28.5.1",
      ApiVersion: "1.51",
      MinAPIVersion: "1.24",
      Components: [{ Name: "Engine" }],
      ...version,
    },
    networks,
    json: [],
  };
  await using server = createServer(({ method, url }, response) => {
    if (method !== "GET" && method !== "HEAD") changes.push(url);
    response.setHeader("Api-Version", "1.51");
    response.end(JSON.stringify(replies[path.basename(url.split("?")[0])] ?? "OK"));
  });
  await once(server.listen(isOff ? `${socket}.other` : socket), "listening");
  await using provider = await docker.open(localContext({ DOCKER_HOST: `unix://${socket}` }));
  const requests = ["a", "b", "c"].map((name) => ({ name, group: "all", role: "worker", options }));
  const problems = await provider.check(aProviderSpec(requests, more), signal);
  expect(changes).toEqual([]);
  return problems.map(({ message }) => message);
}

describe("before anything is made", () => {
  it("a usual engine has no problem", async () => {
    expect(await problemsOn({})).toEqual([]);
  });

  const vpn = { Id: "1", Name: "vpn", IPAM: { Config: [{ Subnet: "10.80.0.0/16" }] } };
  const many = { publish: [{ from: 8000, to: 8100, protocol: "tcp", groups: ["all"] }] };
  it.each([
    [/^Docker is not running at unix:/, { isOff: true }],
    [/is rootless, .* overlay networks/, { info: { SecurityOptions: ["name=rootless"] } }],
    [/has userns-remap/, { info: { SecurityOptions: ["name=userns"] } }],
    [/is Podman/, { version: { Components: [{ Name: "Podman Engine" }] } }],
    [/runs windows containers/, { info: { OSType: "windows" } }],
    [/of memory, but 3 machines need/, { info: { MemTotal: 2 ** 29 } }],
    [/^10\.80\.4\.0\/24 overlaps 10\.80\.0\.0\/16/, { networks: [vpn], options: { subnet: "10.80.4.0/24" } }],
    [/has 101 ports/, { more: { firewall: many } }],
  ])("is named: %s", async (message, engine) => {
    expect(await problemsOn(engine)).toEqual([expect.stringMatching(message)]);
  });

  it("an engine on another host is refused without a call", async () => {
    const run = () => Promise.reject(new Error("nothing may be run here"));
    await using provider = await docker.open({ ...localContext({ DOCKER_HOST: "ssh://localhost:1" }), run });
    const [{ message }] = await provider.check(aProviderSpec([]), signal);
    expect(message).toContain("is on another host");
  });

  it("a trial names what the kernel lacks, and a full disk", () => {
    expect(judgeTrial(["free 9000000"])).toBeUndefined();
    expect(judgeTrial(["free 9000000", "lacks vxlan: no"]).message).toMatch(/kernel .* lacks vxlan/);
    expect(judgeTrial(["free 1000"]).message).toContain("of disk space left");
  });
});

it.each([
  ["an ordinary user with Docker", "laptop", { uid: 1000, platform: "linux" }, "unix:///colima.sock"],
  ["root on a Mac", "laptop", { uid: 0, platform: "darwin" }, "unix:///colima.sock"],
  ["a user whose docker names no engine", "quickstart", { uid: 501, platform: "darwin" }, undefined],
])("without a file, %s gets the template %s", async (_, template, host, context) => {
  const run = async () => ({ code: context ? 0 : 1, stdout: `${context ?? ""}\n`, stderr: "" });
  expect(await firstTemplate({ ...localContext({}), ...host, run })).toBe(template);
});
