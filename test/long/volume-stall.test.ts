/** The bound on restic's waits, with this host's restic and those in BELT_TEST_RESTIC. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { globSync } from "node:fs";
import { createServer as createHttpServer, request } from "node:http";
import { createServer } from "node:net";
import { pipeline } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { afterAll, describe, expect, it } from "vitest";
import { dumpScript } from "../../src/ops/volumes/backup/draft.ts";
import { boundedRestic } from "../../src/ops/volumes/backup/stall.ts";
import { thisHost } from "../support/needs.ts";
import { startS3 } from "../support/s3-server.ts";
import { temporaryFolder } from "../support/temporary.ts";

const real = process.env["BELT_TEST_RESTIC"];
const s3 = await startS3();
afterAll(() => s3[Symbol.asyncDispose]());

describe.concurrent.each(["/usr/bin", ...(real ? globSync(`${real}/0.*`) : [])])("restic in %s", (bin) => {
  async function run(text: string) {
    await using folder = await temporaryFolder();
    const env = {
      ...s3.env,
      PATH: `${bin}:${process.env["PATH"]}`,
      job: folder.path,
      HOME: folder.path,
      RESTIC_PASSWORD: "x",
    };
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

  const backUp = `head -c 2M /dev/urandom >"$job/file"; restic backup --quiet "$job/file" 2>"$job/errors"`;
  const stalled = { stdout: expect.stringContaining("restic made no progress for 8 s") };

  /** Backs up to a bucket whose uploads of data go to `answer`, as often as `times` says. */
  async function throughBucket(answer, times = Number.POSITIVE_INFINITY) {
    let count = 0;
    await using proxy = createHttpServer((asked, reply) => {
      const { method, headers, url } = asked;
      if (method === "PUT" && url.includes("/data/") && count++ < times)
        return void asked.resume().on("end", () => answer(reply));
      const onward = request(`${s3.env.AWS_ENDPOINT_URL_S3}${url}`, { method, headers }, (got) =>
        got.pipe(reply.writeHead(got.statusCode, got.headers)),
      );
      pipeline(
        asked,
        onward.on("error", () => reply.destroy()),
        () => {},
      );
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const { port } = proxy.address();
    return await run(
      `export RESTIC_REPOSITORY=s3:http://127.0.0.1:${port}/backups/${port}; command restic init; ${backUp}`,
    );
  }

  // The other builds need not have the S3 backend.
  if (bin === "/usr/bin") {
    it.each([
      ["500", (reply) => reply.writeHead(500).end()],
      ["503", (reply) => reply.writeHead(503).end()],
      ["a reset", (reply) => reply.socket.resetAndDestroy()],
    ])("is ended if a bucket keeps answering uploads with %s", async (_, answer) => {
      await expect(throughBucket(answer)).rejects.toMatchObject({
        stdout: expect.stringMatching(/no progress for 8 s: \w/),
      });
    });

    it("is ended if a bucket's answer trickles", async () => {
      const trickle = async (reply) => {
        for (reply.writeHead(500); !reply.destroyed; await delay(500)) reply.write(" ".repeat(500));
      };
      await expect(throughBucket(trickle)).rejects.toMatchObject(stalled);
    });

    it("outlasts a bucket's passing errors", () => throughBucket((reply) => reply.writeHead(503).end(), 2));
  }

  it.each([
    ["fails large writes", "trap '' XFSZ; ulimit -f 2000; exec /usr/lib/openssh/sftp-server"],
    [
      "trickles",
      "{ dd bs=1 count=50000; while sleep 0.5 && [ -d $job ]; do dd bs=1k count=1; done; } 2>/dev/null | /usr/lib/openssh/sftp-server",
    ],
  ])("is ended if an SFTP server %s", async (_, server) => {
    const store = `echo "${server}" >"$job/sftp"; option="sftp.command=sh $job/sftp"; export RESTIC_REPOSITORY="sftp:store:$job/r"`;
    await expect(run(`command restic -r "$job/r" init; ${store}; ${backUp}`)).rejects.toMatchObject(stalled);
  });

  /** The command runs on this host. As with docker, it outlives its client. */
  const dump = (command: string) =>
    run(`export RESTIC_REPOSITORY="$job/r"; command restic init; cd "$job"; set +e
say() { echo "$1=$2"; }
docker() { marker=$3; shift 4; env "$marker" "$@" & wait $!; }
${dumpScript("restic backup", { container: "db", command }, 4)}`);

  it.each(["gzip", "bzip2", "xz", "zstd", "lz4"].filter((one) => thisHost().hasProgram(one)))(
    "refuses a dump that is empty inside %s",
    async (program) => {
      await expect(dump(`true | ${program} -c`)).rejects.toMatchObject({
        stdout: expect.stringContaining("with nothing in it"),
      });
      const { stdout } = await dump(`echo | ${program} -c; echo 'dump: error: cut off' >&2`);
      expect(stdout).toMatch(/warning=.*cut off.*id=\w+/s);
    },
  );

  it("ends a dump that hangs, but not one that writes a file first", async () => {
    await expect(dump("echo rows; sleep 300")).rejects.toMatchObject({
      stdout: expect.stringContaining("wrote nothing for 4 s"),
    });
    const slow = "for n in $(seq 20); do head -c 2M /dev/zero >file; sleep 1; done; cat file";
    expect((await dump(slow)).stdout).toContain("size=2097152 B");
  });

  it("waits for a dump that is silent for long", async () => {
    const backup = '{ sleep 25; echo rows; } | restic -r "$job/r" backup --quiet --json --stdin';
    expect((await run(`restic -r "$job/r" init; ${backup}`)).stdout).toContain('"total_bytes_processed":5');
  });
});
