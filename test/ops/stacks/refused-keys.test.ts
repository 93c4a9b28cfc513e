// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are the variables of Compose files
import { describe, expect, it } from "vitest";
import { parsePlacedYaml } from "../../../src/config/placed-yaml.ts";
import { refusedKeys } from "../../../src/ops/stacks/compose/refused-keys.ts";
import { convert, web } from "../../support/convert-files.ts";

async function refusalOf(files: Record<string, string>): Promise<string> {
  return await convert(files, { files: Object.keys(files) }).then(
    () => "accepted",
    (error) => `${error.message}\n${error.hint}`,
  );
}

const keysIn = (refusal: string) => refusal.match(/(?<=^ {2})\S+:\d+: \S+/gm);

describe("the keys that the client refuses", { timeout: 60_000 }, () => {
  it("come in one message, each with its line and what to write", async () => {
    const refusal = await refusalOf({
      "modern.yml": `name: shop
services:
  app:
    image: localhost:1/idle:1
    pull_policy: always
    mem_limit: 1g
    env_file: [{ path: ./optional.env, required: false }]
    depends_on: { db: { condition: service_healthy } }
  db:
    image: localhost:1/idle:1
    profiles: [full]`,
    });
    expect(refusal.split("\n").slice(0, -1)).toEqual(
      [
        /^modern\.yml: docker stack refuses 6 keys$/,
        /yml:1: name .*argument of the command/,
        /yml:5: services\.app\.pull_policy .*Remove pull_policy/,
        /yml:6: services\.app\.mem_limit .*deploy\.resources\.limits\.memory/,
        /yml:7: services\.app\.env_file\.0 .*plain strings/,
        /yml:8: services\.app\.depends_on .*Remove depends_on/,
        /yml:11: services\.db\.profiles .*file of their own/,
      ].map((line) => expect.stringMatching(line)),
    );
  });

  it("are found in all files, behind anchors, dotted names and variables, and no others", async () => {
    const refusal = await refusalOf({
      "a.yml": `x-common: &common
  pull_policy: always
  read_only: true
services:
  web: { <<: *common, image: localhost:1/web:1, deploy: { replicas: "\${COUNT:-2}" } }
  web.v2:
    <<: *common
    command: echo $$A \${NEEDED:?}
    secrets: [{ source: s, mode: 0440 }]
    stop_grace_period: 1m30s
    ports:
      - { target: 80, published: "80" }
      - 22:22
      - { target: 81, name: admin }
    volumes:
      - { type: 5, target: /a }
      - { target: /b }`,
      "b.yml": "services:\n  web:\n    extends: base\n    cpus: 1\nsecrets:\n  s:\n    content: S",
    });
    expect(keysIn(refusal)).toEqual([
      "a.yml:2: services.web.pull_policy",
      "a.yml:12: services.web.v2.ports.0.published",
      "a.yml:14: services.web.v2.ports.2.name",
      "a.yml:16: services.web.v2.volumes.0.type",
      "a.yml:17: services.web.v2.volumes.1",
      "b.yml:3: services.web.extends",
      "b.yml:4: services.web.cpus",
      "b.yml:7: secrets.s.content",
      "a.yml:8: NEEDED",
    ]);
    expect(refusal).not.toContain("argument of the command");
  });

  it("follow the version that the file names", async () => {
    expect(await refusalOf({ "a.yml": web("init: true").replace("3.9", "3.3") })).toMatch(/a\.yml:5: .*version 3\.3/s);
    expect(await refusalOf({ "a.yml": web("").replace("3.9", "2.4") })).toMatch(/a\.yml:1: .*Write version/s);
  });

  it("leave a fault of syntax to the client", async () => {
    expect(await refusalOf({ "a.yml": web("cpus: [") })).toMatch(/^a\.yml: yaml: line \d+: [^\n]*\nCorrect the file/);
  });

  it("are understood in the words of other clients", async () => {
    const { root } = parsePlacedYaml(web("a: 1\n    b: 2\n    dns: {}", "name: x\nc: y"));
    const answers = [
      "services.web: additional properties 'a', 'b' not allowed",
      "services.web.dns: must be a string",
      "(root): additional property 'name' is not allowed",
      "Additional property c is not allowed",
    ];
    const found = await refusedKeys(root, String, async () => answers.shift() ?? "");
    expect(found.map(({ line }) => line)).toEqual([5, 6, 7, 8, 9]);
  });
});
