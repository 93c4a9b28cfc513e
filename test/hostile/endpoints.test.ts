import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterEach, describe, expect, it, vi } from "vitest";
import { providerContext } from "../../src/conformance/index.ts";
import { loadSdk } from "../../src/providers/aws/api/sdk.ts";
import { providers } from "../../src/providers/registry.ts";
import { temporaryFolder } from "../support/temporary.ts";

/** Every variable that moves an API elsewhere which is sent a token, a key or a signature. */
const variables = {
  BELT_DIGITALOCEAN_ENDPOINT: "digitalocean",
  BELT_AZURE_ENDPOINT: "azure",
  HCLOUD_ENDPOINT: "hetzner",
  AWS_ENDPOINT_URL: "aws",
  AWS_ENDPOINT_URL_EC2: "aws",
  AWS_ENDPOINT_URL_SERVICE_QUOTAS: "aws",
  AWS_ENDPOINT_URL_STS: "aws",
  AWS_ENDPOINT_URL_SSO: "aws",
  AWS_ENDPOINT_URL_SSO_OIDC: "aws",
  AWS_ENDPOINT_URL_SIGNIN: "aws",
} as const;

const readable = [
  ["a name that begins like a loopback address", "http://127.0.0.1.evil.example"],
  ["a shorter one", "http://127.evil.example/v2"],
  ["a name that begins like localhost", "http://localhost.evil.example"],
  ["a user that looks like the host", "http://127.0.0.1@evil.example"],
  ["a user and a port that look like the host", "http://localhost:80@evil.example"],
  ["a backslash that ends the host", "http://evil.example\\@127.0.0.1"],
  ["the address of all interfaces", "http://0.0.0.0:1"],
  ["a private network", "http://10.0.0.1"],
  ["an address that ends like loopback", "http://1.127.0.0"],
  ["another scheme", "ftp://127.0.0.1"],
  ["no URL", "127.0.0.1:80"],
] as const;

const own = ["http://127.0.0.1:1", "http://127.8.9.10:1", "http://127.1:1", "http://[::1]:1", "http://localhost:1"];

async function openWith(variable: keyof typeof variables, url: string): Promise<void> {
  const plugin = await providers[variables[variable]]?.();
  const env = { [variable]: url, AZURE_SUBSCRIPTION_ID: "00000000-0000-0000-0000-000000000000" };
  await using _ = await (plugin ?? expect.unreachable()).open(providerContext({ env }));
}

afterEach(() => {
  vi.unstubAllEnvs();
});

describe.each(Object.keys(variables) as (keyof typeof variables)[])("%s", (variable) => {
  it.each(readable)("refuses %s: %s", async (_what, url) => {
    await expect(openWith(variable, url)).rejects.toMatchObject({
      code: "usage.invalid",
      message: `${variable} is not an https:// URL`,
    });
  });

  it.each(own)("takes this host itself: %s (Azure's wants https there too)", async (url) => {
    await openWith(variable, variable === "BELT_AZURE_ENDPOINT" ? url.replace("http:", "https:") : url);
  });
});

it("endpoint_url of an AWS profile is refused before anything is sent", async () => {
  await using folder = await temporaryFolder();
  const file = path.join(folder.path, "config");
  vi.stubEnv("AWS_CONFIG_FILE", file);
  await writeFile(file, "[profile shop]\nregion = eu-central-1\nendpoint_url = http://127.0.0.1.evil.example\n");
  const keys = { AWS_ACCESS_KEY_ID: "AKIA", AWS_SECRET_ACCESS_KEY: "secret" };
  for (const [name, value] of Object.entries({ ...keys, AWS_PROFILE: "shop" })) vi.stubEnv(name, value);
  const ec2 = await loadSdk({ region: undefined, profile: undefined, endpoint: undefined, env: keys });
  await expect(ec2.describeInstances({})).rejects.toMatchObject({
    code: "usage.invalid",
    message: "endpoint_url in the AWS configuration points to 127.0.0.1.evil.example without https",
  });
});
