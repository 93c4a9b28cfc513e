import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { systemClock } from "../../src/util/async/clock.ts";
import { goodToken, startDigitalOcean } from "../support/clouds/digitalocean/fake-digitalocean.ts";
import { fleetFile } from "../support/fleet/file.ts";
import { program, startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

it.runIf(process.platform === "linux")(
  "refuses more machines than the hard limit of open files allows, before any is made",
  async () => {
    await using cloud = await startDigitalOcean({ clock: systemClock, dropletLimit: 500 });
    await using folder = await temporaryFolder();
    await mkdir(path.join(folder.path, ".belt"));
    const head = "version: 1\nname: shop\nprovider: digitalocean\nfirewall: { operators: [203.0.113.7/32] }\n";
    await writeFile(path.join(folder.path, "cluster.yml"), `${head}${fleetFile(200)}`);
    const env = { DIGITALOCEAN_ACCESS_TOKEN: goodToken, BELT_DIGITALOCEAN_ENDPOINT: cloud.url };
    const tested = ["sh", "-c", 'ulimit -n 256; ulimit -Sn 100; exec "$@"', "sh", ...program] as const;
    const { code, stderr } = await startBelt(folder.path, ["up", "--yes"], { env, tested }).ended;
    expect(stderr).toContain("200 machines need 300 open files on this computer, but the limit is 256");
    expect([code, cloud.account.counters.droplet]).toEqual([1, 0]);
  },
);
