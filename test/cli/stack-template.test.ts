import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { openWorkspace } from "../../src/index.ts";
import { belt } from "./fakes.ts";

const { stackTemplates, stackTemplateText, templates, templateText } = openWorkspace();
const run = (...argv) => belt(["stack", "template", ...argv], { library: { stackTemplates, stackTemplateText } });
const names = ["monitoring", "portainer", "spark", "traefik", "voting", "wordpress"];

test("without a name, the templates are listed", async () => {
  expect((await run()).stdout).toMatch(/^wordpress +WordPress with MySQL/m);
  expect(JSON.parse((await run("--json")).stdout).templates.map(({ name }) => name)).toEqual(names);
});

test.each(names)("%s is printed as it is", async (name) => {
  const text = await readFile(new URL(`../../templates/stacks/${name}.yml`, import.meta.url), "utf8");
  expect(await run(name)).toMatchObject({ code: 0, stdout: text });
  expect(JSON.parse((await run(name, "--json")).stdout)).toMatchObject({ name, text });
});

test("a misspelt name prints no file, and the nearest name", async () => {
  const { code, stdout, stderr } = await run("trafik");
  expect({ code, stdout }).toEqual({ code: 2, stdout: "" });
  expect(stderr).toContain("mean traefik?");
});

test("templates of stacks and of clusters stay apart", async () => {
  expect((await templates()).filter(({ name }) => [...names, "stacks"].includes(name))).toEqual([]);
  await expect(templateText("wordpress")).rejects.toThrow('no template "wordpress"');
  await expect(stackTemplateText("ha")).rejects.toThrow('no stack template "ha"');
});
