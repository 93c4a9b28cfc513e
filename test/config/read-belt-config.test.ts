import { expect, test } from "vitest";
import { convertBeltConfig, readBeltSettings } from "../../src/config/read-belt-config.ts";

const token = "dop_v1_0123456789abcdef";

test("the config.yaml of an earlier belt becomes a cluster file that asks who may log in", () => {
  const { text, notes } = convertBeltConfig("swarm2k", "digitalocean:\n  region: sgp1\n  ssh_user: root\n", {});
  expect(text).toBe(`version: 1
name: swarm2k
provider: digitalocean
digitalocean: { region: sgp1 }
ssh: { user: root }
firewall: { operators: ["\${OPERATORS}"] } # who may log in, such as your own address: 203.0.113.7/32
`);
  expect(notes).toEqual([]);
});

test.each<[string, string, Readonly<Record<string, string>>, readonly string[]]>([
  [
    "keys under the driver's name",
    "digitalocean:\n  region: sgp1\n  image: 18153887\n",
    {},
    ['digitalocean: { region: sgp1, image: "18153887" }'],
  ],
  [
    "flat keys",
    "image: ubuntu-14-04-x64\nssh_user: me\n",
    {},
    ["digitalocean: { image: ubuntu-14-04-x64 }", "ssh: { user: me }"],
  ],
  [
    "variables, before the file",
    "region: sgp1\n",
    { DIGITALOCEAN_REGION: "nyc3", DIGITALOCEAN_SSH_USER: "me" },
    ["digitalocean: { region: nyc3 }", "ssh: { user: me }"],
  ],
  ["keys without a value, which are none", 'image: ""\nregion:\nssh_user: "a: b"\n', {}, ['ssh: { user: "a: b" }']],
  ["no driver's settings", "digitalocean: {}\n", {}, []],
])("its settings are read from %s", (_, text, env, lines) => {
  expect(readBeltSettings(text, env).lines).toEqual(lines);
});

test("what means nothing anymore is told, and a token is not copied", () => {
  const text = `digitalocean:\n  access-token: ${token}\n  ssh_key_fingerprint: 12345\n  size: 512mb\n  ssh-port: 22\n`;
  const { lines, notes } = readBeltSettings(text, {});
  expect(lines).toEqual([]);
  expect(notes).toEqual([
    "The access token was not copied: set DIGITALOCEAN_ACCESS_TOKEN in the environment.",
    expect.stringContaining("The SSH key 12345 is not used"),
    "These settings are no longer supported, and were ignored: size, ssh_port.",
  ]);
  expect(readBeltSettings(text, { DIGITALOCEAN_ACCESS_TOKEN: token }).notes).toHaveLength(2);
});

test.each([
  ["no YAML", `access_token: [${token}`],
  ["a list", `- ${token}\n`],
  ["nested keys", `access_token: { a: ${token} }\n`],
  ["nothing", ""],
])("%s is refused without a word of it", (_what, text) => {
  let caught: unknown;
  try {
    convertBeltConfig("a", text, {});
  } catch (error) {
    caught = error;
  }
  expect(caught).toMatchObject({ code: "state.damaged" });
  expect(String(caught)).not.toContain(token);
  expect(caught).not.toHaveProperty("cause");
});
