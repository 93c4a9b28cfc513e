import { describe, expect, test } from "vitest";
import { scrub } from "../../src/providers/cloud/api/send.ts";
import { buildUserData } from "../../src/providers/cloud/user-data.ts";
import { aCloudRequest, hostKey, signal, specOf } from "../support/cloud-requests.ts";
import { clouds } from "../support/clouds/all.ts";
import { refusalReply } from "../support/clouds/aws/refusal.ts";
import { sharedBy } from "../support/clouds/bring-up.ts";

const own = "#!/bin/sh\necho the-users-own-words\n";
const limit = { bytes: 65_536, cloud: "", machines: "", option: "" };
const plain = buildUserData({ hostKey, own, containersReachMetadata: false, limit });
const encoded = Buffer.from(plain).toString("base64");
const keyAt = plain.indexOf("-----BEGIN");

/** Pieces of the user data, in both of its forms, that no error may have. */
const pieces = [
  "the-users-own-words",
  ...hostKey.privateKey
    .reveal()
    .split("\n")
    .filter((line) => line.length > 60),
  ...(encoded.match(/.{24}/g) ?? []),
];
const leaksIn = (text) => pieces.filter((piece) => text.includes(piece));

test.each([
  ["as it is", plain],
  ["as JSON", JSON.stringify(plain)],
  ["cut off in the key", `${plain.slice(0, keyAt + 200)}...`],
  ["from the middle of the key", plain.slice(keyAt + 36, keyAt + 300)],
  ["in base64", encoded],
  ["in base64 on many lines", encoded.replace(/.{76}/g, "$&\n")],
  ["in base64 on many lines, as JSON", JSON.stringify(encoded.replace(/.{64}/g, "$&\r\n"))],
  ["in base64 in a URL", encodeURIComponent(encoded)],
])("user data that is quoted %s is cut out", (_, quoted) => {
  expect(leaksIn(quoted)).not.toEqual([]);
  const clean = scrub(`Invalid input. Value: ${quoted}`);
  expect(leaksIn(clean)).toEqual([]);
  expect(clean).toMatch(/^Invalid input\. Value: .{0,10}\[user data\]/s);
});

test.each([
  "The Resource '/subscriptions/0a1b2c3d-0000-4000-8000-000000000000/resourceGroups/web/providers/Microsoft.Compute/virtualMachines/node1' was not found",
  "The image sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef is unknown",
  "The security group belt-shop-workers-3f9c2a7be1d04c58 is in use",
  "Expected Content-Type: application/json",
])("other texts stay whole: %s", (text) => {
  expect(scrub(text)).toBe(text);
});

/** How each cloud refuses a request, with a message. */
const refusals = {
  aws: (message) => refusalReply(400, "InvalidParameterValue", message),
  azure: (message) => ({ status: 400, body: { error: { code: "InvalidParameter", message } } }),
  digitalocean: (message) => ({ status: 422, body: { id: "unprocessable_entity", message } }),
  hetzner: (message) => ({ status: 400, body: { error: { code: "invalid_input", message } } }),
  openstack: (message) => ({ status: 400, body: { badRequest: { code: 400, message } } }),
};

describe.each(Object.entries(clouds))("%s", (name, { open, calls }) => {
  test("tells why it refused a machine, without the user data that the cloud repeats", async () => {
    await using rig = await open();
    const request = aCloudRequest("node1", { options: { userData: own } });
    await rig.run(sharedBy(rig.provider).ensure(specOf([request]), signal));
    const reply = refusals[name](`Odd request: ${encoded} and ${JSON.stringify(plain)} has a flaw`);
    rig.fake.faults.add({ on: calls.create[0], times: Number.POSITIVE_INFINITY, effect: { kind: "reply", reply } });
    const [{ error }] = await rig.run(rig.provider.create([request], signal));
    expect(error.message).toMatch(/Odd request: \[user data\].* has a flaw/);
    expect(leaksIn(JSON.stringify([error.message, error.hint, error.stack, error.cause]))).toEqual([]);
  });
});
