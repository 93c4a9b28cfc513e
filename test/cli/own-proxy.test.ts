import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir } from "node:fs/promises";
import { createServer } from "node:http";
import path from "node:path";
import { expect, it } from "vitest";
import { ownProxy } from "../../src/util/net/own-proxy.ts";
import { temporaryFolder } from "../support/temporary.ts";

const belt = path.resolve(import.meta.dirname, "../../src/bin.ts");
const id = "00000000-0000-0000-0000-000000000001";
const aws = { AWS_ACCESS_KEY_ID: "AKTEST", AWS_SECRET_ACCESS_KEY: "top-secret" };
const azure = {
  AZURE_SUBSCRIPTION_ID: id,
  AZURE_TENANT_ID: id,
  AZURE_CLIENT_ID: id,
  AZURE_CLIENT_SECRET: "top-secret",
};

it.each([
  ["do-small", "api.digitalocean.com:443", { DIGITALOCEAN_ACCESS_TOKEN: "top-secret" }],
  ["hetzner-ha", "api.hetzner.cloud:443", { HCLOUD_TOKEN: "x".repeat(64) }],
  ["aws-ha", "ec2.us-east-1.amazonaws.com:443", aws],
  ["azure-ha", "login.microsoftonline.com:443", azure],
])("calls to the cloud of %s go through HTTPS_PROXY", async (template, cloud, credentials) => {
  await using folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  await using proxy = createServer().listen(0, "127.0.0.1");
  await once(proxy, "listening");
  const asked = once(proxy, "connect");
  const address = proxy.address();
  const env = {
    PATH: process.env["PATH"],
    HOME: folder.path,
    OPERATORS: "203.0.113.7/32",
    HTTPS_PROXY: `http://127.0.0.1:${typeof address === "object" ? address?.port : ""}`,
    ...credentials,
  };
  const plan = spawn(process.execPath, [belt, "up", template, "--dry-run"], { cwd: folder.path, env, stdio: "ignore" });
  const ended = once(plan, "exit");
  const [request, socket] = await Promise.race([asked, ended.then(() => [{ url: "nobody" }])]);
  plan.kill("SIGKILL");
  socket?.destroy();
  await ended;
  expect(request.url).toBe(cloud);
});

it("NO_PROXY counts, and only an HTTP proxy is one", () => {
  const both = { HTTPS_PROXY: "http://proxy.example:3128", NO_PROXY: ".corp.example" };
  expect(ownProxy({ ...both, HTTP_PROXY: "http://other.example" })).toEqual(both);
  expect(ownProxy({ HTTPS_PROXY: "socks5://proxy.example" })).toEqual({});
});
