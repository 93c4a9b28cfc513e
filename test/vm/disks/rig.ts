import { once } from "node:events";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import path from "node:path";
import { createInterface } from "node:readline";
import type { PluggedDisk } from "../../support/clouds/carried-disks.ts";
import { busyboxImage } from "../../support/clouds/cloud-test-rig.ts";
import { folderOf } from "../suites.ts";
import { openTranscript } from "../transcript.ts";
import { type Imitation, imitations } from "./clouds.ts";
import { openMixedHosts } from "./hosts.ts";

/** Which of the cloud's disks the hypervisor shows, and in which order. The cloud knows nothing of it. */
type View = (disks: readonly PluggedDisk[]) => readonly PluggedDisk[];

/** A swarm at a fake cloud, whose worker `db1` is a virtual machine with data disks. */
export type DiskRig = Awaited<ReturnType<typeof openDiskRig>>;

const managers = "groups:\n  managers: { role: manager, machines: mg1 }\n";

/** Reports each row once it is on the disk. It carries on after errors, as a careless service would. */
const writer = ({ address, port }: AddressInfo): string => `trap exit TERM
while sleep 2; do
  read row </proc/sys/kernel/random/uuid
  echo $row | dd conv=fsync status=none >>/data/rows && echo $row | nc ${address} ${port}
done`;

/** Opens the rig, with only its manager up. */
export async function openDiskRig(provider: keyof typeof imitations) {
  const imitation: Imitation = imitations[provider];
  const folder = folderOf(`disks/${provider}`);
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { recursive: true });
  const transcript = openTranscript(path.join(folder, "transcript.log"));
  await using stack = new AsyncDisposableStack();
  const hosts = await openMixedHosts(folder, imitation);
  const rig = stack.use(
    await imitation.open({ name: "disks", text: managers, hosts, env: { BELT_ANSWER_TIMEOUT: "20s" } }),
  );

  const disks = () => imitation.disks(rig.cloud);
  let view: View = (all) => all;
  const carry = () => hosts.carry(() => view(disks()));
  const following = setInterval(() => carry().catch((error) => transcript.line(`QEMU: ${error}`)), 500);
  stack.defer(() => clearInterval(following));

  const run = async (...words: readonly string[]) => {
    transcript.line(`$ belt ${words.join(" ")}`);
    const ended = await rig.belt(...words);
    transcript.line(`(ended with ${ended.code})\n${ended.stderr}${ended.stdout.slice(0, 3000)}`);
    return ended;
  };
  const belt = async (...words: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await run(...words);
    if (code !== 0) throw new Error(`belt ${words.join(" ")} ended with ${code}:\n${stdout}\n${stderr}`);
    return stdout;
  };
  await belt("up", "--yes");

  const rows: string[] = [];
  const server = createServer((socket) => {
    createInterface(socket.unref())
      .on("error", () => {}) // its machine may lose power
      .on("line", (row) => {
        rows.push(row);
        socket.end();
      });
  });
  await once(server.listen(0, await hosts.gateway()), "listening");
  stack.defer(() => void server.close());
  await writeFile(path.join(rig.folder, "image.tar"), await busyboxImage());

  const opened = stack.move();
  return {
    cloud: rig.cloud,
    run,
    /** Like `run`, for a command that must succeed; resolves with its standard output. */
    belt,
    disks,
    /** The rows that the service has confirmed. */
    rows,
    /** Runs a script as root of db1. */
    script: (text: string) => belt("ssh", "db1", "--sudo", "--", "sh", "-ec", text),
    /** Puts db1 into the cluster file, with disks of these sizes on /srv/NAME. */
    describe: (sizes: Readonly<Record<string, number>>) => {
      const wishes = Object.entries(sizes).map(([name, size]) => `${name}: { size: ${size}, mount: /srv/${name} }`);
      return rig.describe(`${managers}  db: { role: worker, machines: db1, disks: { ${wishes.join(", ")} } }\n`);
    },
    /** The service binds the mount point itself, which exists without the disk too. */
    startService: async () => {
      await belt("push", "--input", "image.tar");
      await belt(
        ...["docker", "service", "create", "--detach", "--name=writer", "--no-resolve-image", "--network=host"],
        ...["--constraint=node.hostname==db1", "--mount=type=bind,source=/srv/data,target=/data"],
        ...["localhost:1/busybox:1", "sh", "-c", writer(server.address() as AddressInfo)],
      );
    },
    /** Plugs and pulls devices while db1 runs. */
    show: async (next: View) => {
      transcript.line(`The hypervisor shows: ${next}`);
      view = next;
      await carry();
    },
    /** Cuts the power of db1, and boots it with these devices. */
    bootWith: (next: View) =>
      hosts.cutPower(() => {
        transcript.line(`Power cut. The hypervisor shows: ${next}`);
        view = next;
      }),
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}
