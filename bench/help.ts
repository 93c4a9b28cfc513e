import { existsSync, statSync } from "node:fs";
import path from "node:path";
import { builds, titleOf } from "./support/builds.ts";
import { measure, median } from "./support/measure.ts";
import { untilQuiet } from "./support/quiet.ts";
import type { Report } from "./support/report.ts";

const rounds = 50;
const binary = path.resolve(import.meta.dirname, `../release/out/belt-${process.platform}-${process.arch}`);
const programs = [
  { name: "node -e 0", argv: [process.execPath, "-e", "0"] },
  ...builds.map((build) => ({ name: titleOf(build, "belt --help"), argv: [...build.argv, "--help"] })),
  ...(existsSync(binary)
    ? [
        {
          name: `belt --help, as one file of ${Math.round(statSync(binary).size / 1024 ** 2)} MiB`,
          argv: [binary, "--help"],
        },
      ]
    : []),
];

/** `belt --help` beside a bare `node -e 0`, in turns; also the single executable if `npm run build:binary` has made it. */
export async function* benchHelp(): AsyncIterable<Report> {
  const busyBeforePercent = await untilQuiet();
  const walls: number[][] = programs.map(() => []);
  for (let round = 0; round <= rounds; round += 1)
    for (const [index, { argv }] of programs.entries()) {
      const { wallMs } = await measure(argv, "/");
      if (round > 0) walls[index]?.push(wallMs); // the first round fills caches
    }
  const medians = walls.map(median);
  const [bare = Number.NaN] = medians;
  yield {
    version: 1,
    benchmark: "help",
    busyBeforePercent,
    columns: [
      { key: "program", heading: "HELP", unit: "text" },
      { key: "wallMs", heading: "WALL", unit: "ms" },
      { key: "ratio", heading: "RATIO", unit: "ratio" },
    ],
    rows: programs.map(({ name }, index) => {
      const wallMs = medians[index] ?? Number.NaN;
      return { program: name, wallMs, ratio: wallMs / bare };
    }),
  };
}
