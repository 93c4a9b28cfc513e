// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are the variables of Compose files
import { mkdir, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { type Converted, convertStack } from "../../../src/ops/stacks/compose/convert.ts";
import { container, imageOf, valueAt } from "../../../src/swarm/stacks/spec.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { type RunProcess, runProcess } from "../../../src/util/process/processes.ts";
import { convert, web } from "../../support/convert-files.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const specOf = ({ objects }: Converted) => objects.find(({ kind }) => kind === "service")?.spec ?? {};
const envOf = (converted: Converted) => valueAt(specOf(converted), ...container, "Env");

describe("the variables of a stack file", () => {
  it("names each that is unset, and each that stays text, with file and line", async () => {
    const files = {
      "a.yml": web('environment: { PASSWORD: "${DB_PASSWORD}", NESTED: "${NOT_SET:-${HOME}}" } # $IN_COMMENT'),
      "b.yml": web("command: |\n      echo $$OWN ${SET} ${OTHER:-x}\n      echo $DB_PASSWORD"),
    };
    const converted = await convert(files, { files: ["a.yml", "b.yml"] }, { SET: "", HOME: "/home/me" });
    expect(envOf(converted)).toEqual(["NESTED=${HOME}", "PASSWORD="]);
    expect(converted.warnings).toEqual([
      "a.yml:5, b.yml:7: DB_PASSWORD is not set, so it is replaced by an empty string.",
      expect.stringMatching(/^a\.yml:5: .*NOT_SET.*does not replace HOME/),
    ]);
  });

  it("names a credential that is empty, unless the file allows that", async () => {
    const files = { "a.yml": web('environment: { A: "${MASTER_KEY}", B: "${DB_PASSWORD:-}" }') };
    const { warnings } = await convert(files, {}, { MASTER_KEY: "", DB_PASSWORD: "" });
    expect(warnings).toEqual([expect.stringContaining("a.yml:5: MASTER_KEY is empty")]);
  });

  it.each([
    ["$SET-data", "hush", /after \$SET .* Write \$\{SET\}/],
    ["${SET:?must be non-empty}", "empty", /ignores SET/],
    ["${NOT_SET:-$SET}", "$SET", /does not replace SET/],
    ["${NOT_SET:?why} ${SET}", " hush", /NOT_SET is required/],
    ["${SET:+x} ${SET}", "{SET:+x} hush", /does not know \$\{SET:\+/],
    ["5$ ${SET}", "5 hush", /write \$\$/],
    ["hush$hush", "hush", /a \$ begins the name/],
  ])("warns that %s becomes %j, without values", async (text, value, warning) => {
    const converted = await convert({ "a.yml": web(`environment: { V: "${text}" }`) }, {}, { SET: "hush" });
    expect(envOf(converted)).toEqual([`V=${value}`]);
    expect(converted.warnings).toEqual([expect.stringMatching(warning)]);
    expect(converted.warnings[0]).toMatch(/^a\.yml:5: (?!.*hush)/);
  });

  it("asks the client once, and says nothing, where Compose would agree", async () => {
    let runs = 0;
    const run: RunProcess = async (...all) => {
      const result = await runProcess(...all);
      if (!result.stderr.includes("unknown flag")) runs += 1; // a client before 26 has read nothing then
      return result;
    };
    const files = {
      "a.yml": web('env_file: a.env\n    command: ["${SET:-$X}", "${SET}-x", "$$Y"]'),
      "a.env": "# a b\nA=a=b c\n",
    };
    const { warnings } = await convert(files, {}, { SET: "x" }, run);
    expect([warnings, runs]).toEqual([[], 1]);
  });

  it("points to the .env beside the file that sets one, and that fix works", async () => {
    const files = { "app/a.yml": web('environment: ["A=$ONE", "B=$TWO"]'), "app/.env": "ONE=1" };
    const { warnings } = await convert(files, { files: ["app/a.yml"] });
    expect(warnings[0]).toMatch(/ONE is not set.* app\/\.env sets it: add --env-file app\/\.env\.$/);
    expect(warnings[1]).toMatch(/TWO is not set[^.]*\.$/);
    const fixed = await convert(files, { files: ["app/a.yml"], envFiles: ["app/.env"] });
    expect([envOf(fixed), fixed.warnings]).toEqual([["A=1", "B="], [warnings[1]]]);
  });

  it("names those behind a refusal, and hides the value that Docker quotes", async () => {
    const refuse = (line: string) => convert({ "-": "" }, { files: ["-"], stdin: web(line) });
    await expect(refuse("deploy:\n      replicas: ${COUNT}")).rejects.toThrow(/standard input:6: COUNT is not set/);
    await expect(refuse("command: hush$")).rejects.toThrow(/^(?!.*hush).*standard input:5: .*write \$\$/s);
  });
});

describe("a value of an --env-file that would lose a part", () => {
  const deploy = (e: string, { line = 'environment: ["V=${PASS}"]', later = "", env = {} } = {}) =>
    convert({ "a.yml": web(line), e, later, "own.env": "PASS\n" }, { envFiles: ["e", "later"] }, env);

  it.each([
    ["PASS=${NOT_SET}", "${NOT_SET:-}", "PASS=${NOT_SET:-}", ""],
    ["PASS=hush$hush", "single quotes", "PASS='hush$hush'", "hush$hush"],
    ['PASS="hush"hush', "one pair of quotes", `PASS='"hush"hush'`, '"hush"hush'],
    ["PASS hush", "comment", "# PASS hush", ""],
  ])("is refused in %s, with a fix that works", async (text, hint, fixed, value) => {
    await expect(deploy(text)).rejects.toMatchObject({
      code: "usage.invalid",
      message: expect.stringMatching(/^e:1: (?!.*hush)/),
      hint: expect.stringContaining(hint),
    });
    expect(envOf(await deploy(fixed))).toEqual([`V=${value}`]);
  });

  it.each([
    { line: "environment: [PASS]" },
    { line: "env_file: own.env" },
    { line: "command: $URL", later: "URL=db://${PASS:-x}" },
  ])("is refused if the stack gets it by %j", async (way) => {
    await expect(deploy("PASS=${NOT_SET}", way)).rejects.toThrow("e:1: the value of PASS needs NOT_SET");
  });

  it("stops no deploy that does not use it", async () => {
    const unused = await deploy("OTHER=${NOT_SET}\nPASS=x");
    expect([envOf(unused), unused.warnings]).toEqual([["V=x"], [expect.stringMatching(/^e:1: .*NOT_SET/)]]);
    for (const overridden of [{ later: "PASS=x" }, { env: { PASS: "x" } }])
      expect(envOf(await deploy("PASS=${NOT_SET}", overridden))).toEqual(["V=x"]);
  });
});

describe("DOCKER_CONFIG in an --env-file", () => {
  const config = (password: string, more = {}) =>
    JSON.stringify({ auths: { "localhost:1": { auth: btoa(`me:${password}`) } }, ...more });

  it.each([
    ["gives its logins", config("of-file"), "of-file"],
    ["may be the folder of an application", "{}", "of-home"],
    ["names no helper by its path", config("of-file", { credsStore: "x/../helper" }), "of-home"],
  ])("%s", async (_, text, password) => {
    await using home = await temporaryFolder();
    await mkdir(path.join(home.path, ".docker"));
    await writeFile(path.join(home.path, ".docker/config.json"), config("of-home"));
    const { objects } = await convert(
      { "a.yml": web(""), e: "DOCKER_CONFIG=ci", "ci/config.json": text },
      { envFiles: ["e"], withRegistryAuth: true },
      { DOCKER_CONFIG: undefined, HOME: home.path },
    );
    const login = objects.find(({ kind }) => kind === "service")?.login?.reveal() ?? "";
    expect(Buffer.from(login, "base64url").toString()).toContain(password);
  });
});

describe("a service's env_file", () => {
  const files = (text: string) => ({ "app/a.yml": web("env_file: [a.env]"), "app/a.env": text });

  it("keeps Docker's values, with a warning where Compose has others", async () => {
    const converted = await convert(files('A="hush hush"\nB=x # hush\nC=plain\n'), { files: ["app/a.yml"] });
    expect(envOf(converted)).toEqual(['A="hush hush"', "B=x # hush", "C=plain"]);
    expect(converted.warnings).toEqual([expect.stringMatching(/^app\/a\.env:1, app\/a\.env:2: .* A, B (?!.*hush)/)]);
  });

  it("is refused by its line, without the value, where Docker cannot read it", async () => {
    await expect(convert(files('C="line 1\nhush 2"\n'), { files: ["app/a.yml"] })).rejects.toThrow(
      /^(?!.*hush).*a\.env:1: .*a\.env:2: .*no space/s,
    );
  });
});

describe("a variable of an --env-file that a process would obey", () => {
  const values = {
    DOCKER_HOST: "tcp://127.0.0.1:1",
    DOCKER_IMAGE: "localhost:1/own:1",
    DOCKER_TLS_VERIFY: "1",
    GODEBUG: "inittrace=1",
    LD_PRELOAD: "/nowhere.so",
    LD_SDK_KEY: "abc",
    PATH: "/nowhere",
  };
  const names = Object.keys(values);
  const entries = Object.entries(values).map((entry) => entry.join("="));

  it.each([
    ["substituted", `environment: ${JSON.stringify(names.map((name) => `${name}=\${${name}:?}`))}`],
    ["inherited", `environment: [${names.join(", ")}]`],
  ])("is %s, and never reaches the client under its name", async (_, line) => {
    const seen: string[] = [];
    const run: RunProcess = (argv, options) =>
      seen.push(...Object.keys(options.env ?? {})) && runProcess(argv, options);
    const converted = await convert(
      { "a.yml": web(line), e: entries.join("\n") },
      { envFiles: ["e"] },
      { PATH: undefined },
      run,
    );
    expect([envOf(converted), converted.warnings]).toEqual([entries, []]);
    expect(seen.filter((name) => names.includes(name))).toEqual([]);
  });

  it("leaves the rest of the files as it is, and paths as the shell spells them", async () => {
    await using folder = await temporaryFolder();
    const [cwd, PWD] = [path.join(folder.path, "v1"), path.join(folder.path, "current")];
    await mkdir(path.join(cwd, "app"), { recursive: true });
    await symlink(cwd, PWD);
    const lines = 'volumes: ["./data:/data"]\n    command: [$PWD, $$DOCKER_IMAGE]\n    labels: { $DOCKER_IMAGE: x }';
    await writeFile(path.join(cwd, "app/a.yml"), web(lines));
    await writeFile(path.join(cwd, "b.yml"), 'version: "3.9"\nservices: { web: { image: $DOCKER_IMAGE } }');
    await writeFile(path.join(cwd, "e"), entries.join("\n"));
    const specWith = async (envFiles: string[], more: object) => {
      const env = { PATH: process.env["PATH"], DOCKER_CONFIG: cwd, PWD, ...more };
      const stack = { name: "shop", files: ["app/a.yml", "b.yml"], envFiles };
      return specOf(
        await convertStack({ clock: systemClock, run: runProcess, cwd, env }, stack, new AbortController().signal),
      );
    };
    const spec = await specWith(["e"], {});
    expect(spec).toEqual(await specWith([], { DOCKER_IMAGE: values.DOCKER_IMAGE }));
    expect(imageOf(spec)).toBe(values.DOCKER_IMAGE);
    expect(valueAt(spec, ...container, "Mounts")).toMatchObject([{ Source: path.join(PWD, "app/data") }]);
  });
});
