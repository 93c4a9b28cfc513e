import path from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { growingUnions, handedOut } from "../../release/docs/library.ts";
import { exceptions } from "./exceptions.ts";
import { folderOf, releases, root } from "./releases.ts";
import { grownUnions, typeBreaks } from "./surface/compare-types.ts";
import { lostFacts, newRefusals } from "./surface/facts.ts";
import { session } from "./surface/session.ts";
import { commandLineOf, libraryOf, readSurface, type Surface } from "./surface/surface.ts";
import type { TypeSurface } from "./surface/types.ts";

let library: TypeSurface;
let today: Awaited<ReturnType<typeof commandLineOf>>;
// Compiles the library and plays a whole session, which takes minutes on a busy host.
beforeAll(async () => {
  library = libraryOf(root);
  today = await commandLineOf(root, library, session);
}, 600_000);

/** What the steps of a release no longer show. They are among today's steps, in the same order. */
function lostInSession(recorded: Surface["session"]): readonly string[] {
  let from = 0;
  return recorded.flatMap(({ words, facts }) => {
    const line = words.join(" ");
    const index = today.session.findIndex((step, at) => at >= from && step.words.join(" ") === line);
    if (index < 0) return [`belt ${line}: the step is no longer in the session`];
    from = index + 1;
    return lostFacts(facts, today.session[index]?.facts ?? []).map((fact) => `belt ${line}: ${fact}`);
  });
}

const unexcused = (breaks: readonly string[]) =>
  breaks.filter((line) => !exceptions.some(({ change }) => change.test(line)));

const breaks = new Map<string, readonly string[]>();

describe.each(releases)("nothing has vanished from %s:", (release) => {
  let recorded: Surface;

  beforeAll(async () => {
    recorded = await readSurface(path.join(folderOf(release), "surface"));
    const found = {
      // `Cluster'` is `Cluster` without the deprecated aliases.
      types: typeBreaks(recorded.library, library, [...handedOut, "Cluster'"]),
      commands: [...lostFacts(recorded.commands, today.commands), ...newRefusals(recorded, today.refused)],
      clusterFile: lostFacts(recorded.clusterFile, today.clusterFile),
      session: lostInSession(recorded.session),
    };
    for (const [part, lines] of Object.entries(found)) breaks.set(`${release} ${part}`, lines);
  });

  const lost = (part: string) => unexcused(breaks.get(`${release} ${part}`) ?? ["it was not compared"]);

  test("exports and their types", () => {
    expect(recorded.library.exports).toHaveProperty(["value beltkit openCluster"]);
    expect(lost("types")).toEqual([]);
  });

  test("and only those unions have grown that the reference names", () => {
    const grown = grownUnions(recorded.library, library);
    expect(grown.filter((name) => !growingUnions.includes(name))).toEqual([]);
    if (release === "6e4b9a8c") expect(grown).toContain("BeltEvent");
  });

  test("commands, arguments, options, exit codes and error codes", () => {
    expect(recorded.commands).toEqual(expect.arrayContaining(["belt up --dry-run", "error guard.quorum exits 4"]));
    expect(lost("commands")).toEqual([]);
  });

  test("keys of the cluster file", () => {
    expect(recorded.clusterFile).toContain(".groups.*.role: string = manager");
    expect(lost("clusterFile")).toEqual([]);
  });

  test("what commands print and exit with", () => {
    expect(recorded.session.flatMap(({ facts }) => facts)).toContain(".machines[].name: string");
    expect(lost("session"), today.log).toEqual([]);
  });
});

test("every exception excuses something", () => {
  const all = [...breaks.values()].flat();
  expect(exceptions.filter(({ change }) => !all.some((line) => change.test(line)))).toEqual([]);
});

describe("the interfaces that only belt implements", () => {
  /** The named types that these exports mention, directly or through others. */
  const reachedFrom = (pattern: RegExp) => {
    const namesIn = (shape: unknown) => JSON.stringify(shape).match(/(?<="#)[^"]+/g) ?? [];
    const names = new Set(namesIn(Object.entries(library.exports).filter(([name]) => pattern.test(name))));
    for (const name of names) for (const one of namesIn(library.types[name])) names.add(one);
    return names;
  };

  test("all come from an open cluster or workspace", () => {
    expect([...new Set(handedOut).difference(reachedFrom(/ open(Cluster|Workspace)$/))]).toEqual([]);
  });

  test("are no part of a plug-in, of its tests, or of the options that open a cluster", () => {
    const theirs = reachedFrom(/conformance |( define\w+|Plugin|Driver|Kind| (Open|Workspace)Options)$/);
    expect([...theirs]).toEqual(expect.arrayContaining(["Provider", "Zone", "Machine", "Clock", "Trust"]));
    expect(handedOut.filter((name) => theirs.has(name))).toEqual([]);
  });

  test("include each group of a cluster's methods", () => {
    const parts = Object.values(library.types["Cluster"]).flatMap((one) => /^#(.+)/.exec(one)?.[1] ?? []);
    const groups = parts.filter((name) => JSON.stringify(library.types[name]).includes('"()"'));
    expect(groups).toContain("Nodes");
    expect(groups.filter((name) => !handedOut.includes(name))).toEqual([]);
  });
});
