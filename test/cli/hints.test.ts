import { readdir, readFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { splitLeading } from "../../src/cli/arguments/globals.ts";
import { parseCall } from "../../src/cli/arguments/parse.ts";
import { aboutCluster, forCluster } from "../../src/cli/for-cluster.ts";
import { findCommand, topCommands } from "../../src/cli/program.ts";
import { BeltError } from "../../src/util/errors.ts";
import { belt as beltCommand } from "../../src/util/finding.ts";
import { quoteCommand } from "../../src/util/process/shell.ts";
import { printedCommands } from "../robustness/checker/advice.ts";
import { type Syntax, syntaxIn, textOf } from "../support/source-syntax.ts";
import { belt } from "./fakes.ts";

const root = path.resolve(import.meta.dirname, "../..");

/** Where prose goes on behind a command: `belt up makes it again`. Words of options and operands are none of these. */
const prose =
  /[;,.:)]? (?:calls|makes|takes|prints|lists|shows|joins|goes|installs|works|begins|finds|brings|removes|which|to|that|so|it|is|and|or|adds|keeps|in|the|lists|for|first|again|loads|overrides|raises|then|changes|where|until|will|would|has)\b.*$|[;,.)?"]+(?: .*)?$|\s*[<>|].*$/;

/** The commands that a text tells to type, without the prose around them. */
function commandsIn(text: string): readonly string[] {
  const words = topCommands().join("|");
  return [...text.matchAll(new RegExp(`\\bbelt (?:--\\S+ \\S+ )?(?:${words})(?![\\w-])[^\`\\n]*`, "g"))].map(
    ([found]) =>
      found
        .split(/(?<=\S) belt /)[0]
        ?.replace(prose, "")
        .trim() ?? "",
  );
}

/** The words of a command, as a shell splits it. */
function split(command: string): readonly string[] {
  return [...command.matchAll(/'([^']*)'|(\S+)/g)].map(([, quoted, plain]) => quoted ?? plain ?? "");
}

async function parsed(command: string): Promise<void> {
  const leading = splitLeading(split(command).slice(1));
  const match = findCommand(leading.args);
  if (match.kind !== "command") throw new BeltError("usage.invalid", `no command: ${command}`);
  const { options, hosts } = leading;
  parseCall({ entry: match.entry, definition: await match.entry.load(), leading: options, hosts, args: match.rest });
}

async function textsIn(folder: string, ending: string): Promise<readonly (readonly [file: string, text: string])[]> {
  const names = await readdir(path.join(root, folder), { recursive: true });
  const files = names.filter((name) => name.endsWith(ending)).map((name) => path.join(folder, name));
  return await Promise.all(files.map(async (file) => [file, await readFile(path.join(root, file), "utf8")] as const));
}

const golden = (await textsIn("test/golden", ".txt")).flatMap(([file, text]) =>
  commandsIn(text).map((command) => [command, file] as const),
);
const syntax = syntaxIn(/\bbelt\b/, ["Literal", "TemplateLiteral", "CallExpression"]);
const calls = (name: string) => syntax.filter(({ node }) => node.callee?.name === name);
const withFindings = new Set(syntax.flatMap(({ file, node }) => (textOf(node).endsWith("/finding.ts") ? file : [])));

function isInHint({ node, parent }: Syntax): boolean {
  return /^(next|fix)$|hint/i.test((node.key ?? node.id)?.name ?? "") || (parent !== undefined && isInHint(parent));
}

/** Texts that name a command without telling anyone to type it as it stands. */
const mentions = /its first belt stack deploy|with belt cp from .*|to belt rm, scale|powered off with belt stop/;

/** The commands in the words of all hints, and in any text but the help of a file that makes findings. */
const hints = syntax
  .filter((one) => isInHint(one) || (withFindings.has(one.file) && one.parent?.node.key?.name !== "details"))
  .flatMap(({ file, node }) =>
    commandsIn(textOf(node).replace(mentions, "")).map((command) => [command, file] as const),
  );

/** A list that is spread counts as two arguments. */
const wordsOf = (args: readonly Syntax["node"][]) =>
  args.flatMap((one) => (one.type === "SpreadElement" ? ["x1", "x2"] : textOf(one)));

const fixes = calls("belt").map(({ file, node }) => {
  const [words, ...args] = wordsOf(node.arguments);
  return [`${beltCommand(words, ...args)}`, file] as const;
});

/** Commands that errors quote from a list. Those with a variable name or length cannot be checked. */
const quoted = calls("quoteCommand").flatMap(({ file, node }) => {
  const words = wordsOf(node.arguments[0].elements ?? []);
  return words[0] === "belt" && !/^(swarm )?x1/.test(words.slice(1).join(" ")) && !words.includes("x2")
    ? [[quoteCommand(words), file] as const]
    : [];
});

it("no sentence about belt reads like a command where it is printed as the next step", () => {
  const sentences = syntax.filter((one) => isInHint(one) && /^belt [a-z]+ /.test(textOf(one.node)));
  const misread = sentences.flatMap(({ file, node }) =>
    printedCommands(`next: ${textOf(node)}`)
      .filter((line) => ![...topCommands(), "help"].includes(line.split(" ")[0]))
      .map((line) => `${file}: belt ${line}`),
  );
  expect(sentences.length).toBeGreaterThan(10);
  expect(misread).toEqual([]);
});

describe("the commands of fixes", () => {
  it("are found", () => {
    expect(fixes.length).toBeGreaterThan(80);
  });

  it.each([...new Map(fixes)])("%s (%s) parses", async (command) => {
    await parsed(command);
  });

  it.each(["belt swarm drian x1", "belt up --allow-removal", "belt swarm drain", "belt doctor x1", "belt x1"])(
    "%s would fail",
    async (command) => {
      await expect(parsed(command)).rejects.toMatchObject({ code: "usage.invalid" });
    },
  );
});

describe("commands in hints", () => {
  it("are found", () => {
    expect(golden.length).toBeGreaterThan(20);
    expect(hints.length).toBeGreaterThan(300);
    expect(quoted.length).toBeGreaterThan(20);
  });

  it.each([...new Map([...golden, ...hints, ...quoted])])("%s (%s) is one that belt takes", async (command) => {
    await parsed(command);
  });

  it("name the cluster for every command that is about one", () => {
    const others =
      "adopt cluster completion doctor down explain image import init policy provider restore schema template use version".split(
        " ",
      );
    expect([...aboutCluster, ...others].toSorted()).toEqual(topCommands().toSorted());
  });

  it("are about the cluster that was named", async () => {
    const run = await belt(["ip", "node9", "--cluster", "prod"], {
      library: {
        open: async () => {
          throw new BeltError("machine.stopped", "node9 is stopped", {
            hint: "Start it: belt start node9; belt policy aws lists more, belt down prod ends it.",
          });
        },
      },
    });
    expect(run.stderr).toContain(
      "next: Start it: belt --cluster prod start node9; belt policy aws lists more, belt down prod ends it.",
    );
  });

  it.each([
    ["belt up", "belt --cluster prod up"],
    ["belt refresh --cluster prod", "belt refresh --cluster prod"],
    ["Run `belt status`, or belt cluster ls", "Run `belt --cluster prod status`, or belt cluster ls"],
  ])("%s → %s", async (text, wanted) => {
    expect(forCluster(text, "prod")).toBe(wanted);
    expect(forCluster(text, undefined)).toBe(text);
    for (const command of commandsIn(wanted)) await parsed(command);
  });
});
