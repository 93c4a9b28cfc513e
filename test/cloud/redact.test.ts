import { writeFile } from "node:fs/promises";
import { homedir } from "node:os";
import path from "node:path";
import { expect, it } from "vitest";
import { aws } from "../../src/providers/aws/index.ts";
import { openstack } from "../../src/providers/openstack/index.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { redacting } from "./redact.ts";

const sets = [
  ["subnets", "[subnet-0aa, subnet-0bb]"],
  ["region", "eu-west-1"],
] as const;
const env = {
  AWS_SECRET_ACCESS_KEY: "short",
  AWS_PROFILE: "acme",
  AWS_ENDPOINT_URL: "https://cloud.corp.example:8443/v2",
  AWS_REGION: "eu-west-1",
  OTHER_PASSWORD: "correct horse",
};
const redact = await redacting({ plugin: aws, operators: ["2001:db8::/64"], sets }, env);

it.each([
  ["a credential of the provider, however short", "short"],
  ["another credential of the environment", "correct horse"],
  ["a key that is in no variable", "AKIAIOSFODNN7EXAMPLE"],
  ["a private key", "-----BEGIN OPENSSH PRIVATE KEY-----\nabc\n-----END OPENSSH PRIVATE KEY-----"],
  ["a public key", "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5"],
  ["a profile", "acme"],
  ["the host of a private cloud", "cloud.corp.example"],
  ["an item of --set", "subnet-0bb"],
  ["an IPv4 address", "203.0.113.7"],
  ["an IPv6 address", "2001:db8::7"],
  ["an account of AWS", "123456789012"],
  ["a user of AWS", "arn:aws:iam::123456789012:user/alice"],
  ["a subscription of Azure", "7C4981AA-9653-4bd1-bef5-000000000001"],
  ["a project of OpenStack", "3f9c2a7be1d04c58a6e0b41d97c3f025"],
  ["an email address", "alice@example.com"],
])("hides %s", (_, secret) => {
  expect(redact(`refused for ${secret} today`)).toMatch(/^refused for \[\w+\] today$/);
});

it("hides the user's home folder", () => {
  expect(redact(`cannot read ${homedir()}/.aws/config`)).toBe("cannot read [hidden]/.aws/config");
});

it("hides a login that is in a file, and the hosts of its cloud", async () => {
  await using folder = await temporaryFolder();
  const file = path.join(folder.path, "clouds.yaml");
  const auth = { auth_url: "https://id.corp.example/v3", username: "alice", password: "pony", project_name: "moon" };
  await writeFile(file, JSON.stringify({ clouds: { campus: { auth, region_name: "north" } } }));
  const options = { plugin: openstack, operators: [], sets: [["cloud", "campus"] as const] };
  const hide = await redacting(options, { OS_CLIENT_CONFIG_FILE: file });
  expect(
    hide("the password pony of alice in moon, north of campus: id.corp.example, https://nova.corp.example/v2"),
  ).toBe("the password [hidden] of [hidden] in [hidden], north of [hidden]: [hidden], https://[host]/v2");
});

it("keeps what a bug report needs", () => {
  const text = "2026-12-17T06:00:00.000Z: t3.small in eu-west-1 with Docker Engine 28.5.1 at 06:00:00, status 403";
  expect(redact(text)).toBe(text);
});
