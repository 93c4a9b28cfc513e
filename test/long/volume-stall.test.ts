/** The bound on restic's waits, with this host's restic and those in BELT_TEST_RESTIC. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { globSync } from "node:fs";
import { createServer } from "node:net";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";
import { boundedRestic } from "../../src/ops/volumes/backup/stall.ts";
import { temporaryFolder } from "../support/temporary.ts";

const real = process.env["BELT_TEST_RESTIC"];

describe.concurrent.each(["/usr/bin", ...(real ? globSync(`${real}/0.*`) : [])])("restic in %s", (bin) => {
  async function run(text: string) {
    await using folder = await temporaryFolder();
    const env = { PATH: `${bin}:${process.env["PATH"]}`, job: folder.path, HOME: folder.path, RESTIC_PASSWORD: "x" };
    return await promisify(execFile)(
      "setsid",
      ["-w", "sh", "-c", `${boundedRestic}\npatience=8 limit=90\nset -e\n${text}`],
      { env },
    );
  }

  it("is ended if a store answers nothing", async () => {
    await using server = createServer((socket) => socket.resume().on("error", () => {}));
    await once(server.listen(0, "127.0.0.1"), "listening");
    await expect(
      run(`restic -r rest:http://127.0.0.1:${server.address().port}/ backup "$job" >/dev/null`),
    ).rejects.toMatchObject({
      stdout: "restic made no progress for 8 s\n",
    });
  });

  it("waits for a dump that is silent for long", async () => {
    const backup = '{ sleep 25; echo rows; } | restic -r "$job/r" backup --quiet --json --stdin';
    expect((await run(`restic -r "$job/r" init; ${backup}`)).stdout).toContain('"total_bytes_processed":5');
  });
});
