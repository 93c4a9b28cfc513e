import { writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { listTemplates } from "../../../src/config/templates.ts";
import { convertStack } from "../../../src/ops/stacks/compose/convert.ts";
import { readEnvFile } from "../../../src/ops/stacks/compose/env-file.ts";
import { container, imageOf, nameOf, referencesIn, valueAt } from "../../../src/ops/stacks/spec.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { runProcess } from "../../../src/util/process/processes.ts";
import { temporaryFolder } from "../../support/temporary.ts";

async function convert(files: Record<string, string>, options = {}, env = {}) {
  await using folder = await temporaryFolder();
  for (const [name, text] of Object.entries(files)) await writeFile(path.join(folder.path, name), text);
  const own = { PATH: process.env["PATH"], DOCKER_CONFIG: folder.path, ...env };
  const host = { clock: systemClock, run: runProcess, cwd: folder.path, env: own };
  return await convertStack(host, { name: "shop", files: ["a.yml"], ...options }, new AbortController().signal);
}

const web = (lines: string, rest = "") =>
  `version: "3.9"\nservices:\n  web:\n    image: localhost:1/web:1\n    ${lines}\n${rest}`;

describe("Docker's converter", () => {
  it("merges files, keeps $$, and takes external objects on trust", async () => {
    const rest =
      "networks: { edge: { external: true } }\nsecrets: { own: { file: own.txt }, other: { external: true } }";
    const files = {
      "a.yml": web(`command: [echo, $$HOME, "\${A}", "\${B}"]\n    networks: [edge]\n    secrets: [own, other]`, rest),
      'b,"c".yml': web("restart: always").replace("web:1", "web:2"),
      "own.txt": "hush",
      "vars.env": "A=file\nB=file\n",
    };
    const env = { B: "shell", DOCKER_CONTEXT: "gone", DOCKER_TLS_VERIFY: "1", DOCKER_HOST: "tcp://127.0.0.1:1" };
    const { objects, warnings } = await convert(files, { files: ["a.yml", 'b,"c".yml'], envFiles: ["vars.env"] }, env);
    expect(objects.map(({ kind, spec }) => `${kind} ${nameOf(spec)}`)).toEqual(["secret shop_own", "service shop_web"]);
    const { spec = {} } = objects[1] ?? {};
    expect(imageOf(spec)).toBe("localhost:1/web:2");
    expect(valueAt(spec, ...container, "Args")).toEqual(["echo", "$HOME", "file", "shell"]);
    expect(referencesIn(spec).map(({ name }) => name)).toEqual(["edge", "other", "shop_own"]);
    expect(warnings).toEqual(["Ignoring unsupported options: restart"]);
  });

  it("gives the client's own login only on request", async () => {
    const files = {
      "a.yml": web(""),
      "config.json": JSON.stringify({ auths: { "localhost:1": { auth: btoa("me:pw") } } }),
    };
    const loginWith = async (options: object) => (await convert(files, options)).objects.at(-1)?.login?.reveal();
    expect(await loginWith({})).toBeUndefined();
    expect(Buffer.from((await loginWith({ withRegistryAuth: true })) ?? "", "base64url").toString()).toContain('"pw"');
  });

  it.each([
    [web("", "name: shop"), "argument of the command"],
    [web("depends_on: { db: { condition: service_healthy } }"), "Remove depends_on"],
    [web("", "secrets: { s: { environment: S } }"), "file:"],
    [web("mem_limit: 1g"), "deploy.resources.limits.memory"],
    [web("extends: { service: base }"), "anchor"],
    [web("profiles: [debug]"), "file of their own"],
    [web("env_file: [{ path: a.env }]"), "plain strings"],
    [web('ports: [{ target: 80, published: "80" }]'), "without quotes"],
    [web("deploy: { resources: { limits: { cpus: 0.5 } } }"), "in quotes"],
    [web("imgae: x"), "remove imgae"],
    [web("", "secrets: { s: { file: gone.txt } }"), "relative to the first file"],
    ['version: "3.9"\nservices: { web: { build: . } }', "builds nothing"],
    ['version: "3.9"\nservices: {}', "belt stack rm shop"],
  ])("refuses %j with a way out", async (text, hint) => {
    await expect(convert({ "a.yml": text })).rejects.toMatchObject({
      code: "usage.invalid",
      message: expect.stringMatching(/^a\.yml: /),
      hint: expect.stringContaining(hint),
    });
  });

  it.each(listTemplates("stack"))("accepts the template $name as it is", async ({ text }) => {
    const secrets = [...text.matchAll(/file: \.\/([\w.-]+)/g)].map(([, name]) => [name, "secret"]);
    const env = { DATA_NODE: "node1", ACME_EMAIL: "me@example.com" };
    const { objects, warnings } = await convert({ "a.yml": text, ...Object.fromEntries(secrets) }, {}, env);
    expect(warnings).toEqual([]);
    expect(objects.filter(({ kind }) => kind === "service")).toHaveLength(text.match(/^ {4}image:/gm)?.length ?? 0);
  });
});

describe("an env file", () => {
  const read = (text: string) => Object.fromEntries(readEnvFile("f", text, (name, own) => own.get(name)));

  it.each([
    ["A=a#b", "a#b"],
    ["A=a # note", "a"],
    ["# note\r\n\r\nexport A = a \r\n", "a"],
    ["A='$b \"c\"' # note", '$b "c"'],
    ['A="one\ntwo\\n\\"\\$x"', 'one\ntwo\n"$x'],
    [`B=b\nA=$B \${B} \${C:-c} $$ 5$`, "b b c $ 5$"],
    ["A=", ""],
    ["A", undefined],
  ])("reads %j", (text, value) => {
    expect(read(text)["A"]).toBe(value);
  });

  it.each(["A=pass$word", 'A="pass', "A='pass' word", "pass word", "A=pass${", "LD_PRELOAD=pass"])(
    "refuses %j by its line, without the value",
    (line) => {
      expect(() => read(`B=b\n\n${line}\n`)).toThrow(/^f:3: (?!.*pass)/);
    },
  );

  it("refuses values that double with each line", () => {
    expect(() => read(`A=a\n${"A=$A$A\n".repeat(40)}`)).toThrow("too long");
  });
});
