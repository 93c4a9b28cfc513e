import { expect, it } from "vitest";
import { parseCall } from "../../src/cli/arguments/parse.ts";
import { program } from "../../src/cli/program.ts";
import { belt } from "./fakes.ts";

const options = (
  await Promise.all(
    program.map(async (entry) => {
      const definition = await entry.load();
      return (definition.options ?? []).map((spec) => {
        const [, name, value = ""] = /(--[\w-]+)(?: (<.*>))?$/.exec(spec.flags);
        return { entry, definition, spec, name, value };
      });
    }),
  )
).flat();

it("a flag takes the same kind of value in every command, or none in all", () => {
  const differing = [...Map.groupBy(options, ({ name }) => name)].filter(
    ([, uses]) => new Set(uses.map(({ value }) => value)).size > 1,
  );
  expect(differing.map(([name]) => name)).toEqual([]);
});

it.each(options.filter(({ spec }) => spec.alias))(
  "belt $entry.name takes $spec.alias for $name, and its help shows it only if belt prints it",
  async ({ entry, definition, spec, name, value }) => {
    const operands = (definition.usage.match(/<[^>]+>/g) ?? []).map(() => "x");
    const args = [spec.alias, ...(value ? ["7"] : []), ...(spec.needs ? [spec.needs] : []), ...operands];
    const { call } = parseCall({ entry, definition, leading: [], hosts: [], args });
    const given = spec.repeatable ? call.list(name)[0] : value ? call.text(name) : call.flag(name);
    expect(given).toBe(value ? "7" : true);
    const { stdout } = await belt(["help", ...entry.name.split(" ")]);
    // An unfinished rotation is stored and advised under its first spelling.
    const isPrinted = entry.name === "rotate" && spec.alias === "--now";
    expect(stdout.match(/--[\w-]+/g).includes(spec.alias)).toBe(isPrinted);
  },
);
