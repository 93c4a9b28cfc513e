import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { baseImage, boxImage } from "../support/laptop.ts";
import { openVm, type Vm } from "./vm.ts";

const hourMs = 3_600_000;

// The base has an engine already: installing one under emulation takes a quarter of an hour.
const unloading = `set -e
  cp -a /mnt/built /opt/belt
  printf '#!/bin/sh\\nexec /opt/belt/node /opt/belt/dist/bin.js "$@"\\n' >/usr/local/bin/belt
  chmod +x /usr/local/bin/belt
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -qqy --no-install-recommends docker.io docker-cli >/dev/null
  useradd --create-home --shell /bin/bash --groups docker dev
  mount -t overlay -o lowerdir=/mnt/images/debian-13-docker/root:/mnt/images/debian-13/root none /media
  tar -cC /media --exclude ./etc/docker --exclude './etc/systemd/system/docker*' --exclude ./var/lib/beltkit . |
    docker import - ${baseImage}
  umount /media`;

describe("an ordinary user with Docker on a fresh Debian 13", () => {
  let vm: Vm;
  let before: string;
  const line = (script: string) =>
    `runuser -l dev <<'END'\nset -e; export BELT_ANSWER_TIMEOUT=2m\n{ ${script}\n} </dev/null\nEND`;
  const run = (script: string) => vm.script(line(script), hourMs);
  const things = () => run("docker ps -aq; docker volume ls -q; docker network ls -q");

  beforeAll(async () => {
    vm = await openVm("trixie", unloading);
    before = await things();
  });
  afterAll(() => vm?.[Symbol.asyncDispose]());

  it("gets a swarm on cgroup version 2, with the kernel's modules loaded for it", async () => {
    expect(await run("docker info -f '{{.CgroupVersion}}'; grep -c '^ip_vs ' /proc/modules || true")).toBe("2\n0\n");
    const up = await run(`belt up --yes --set docker.baseImage=${baseImage} 2>&1`);
    expect(up).toContain("3 of 3 nodes ready");
    expect(up).toContain("Published port 8080/tcp answers at 127.0.0.1:8080.");
    expect(up).not.toContain("ip_vs");
  });

  it("reaches the one replica through the routing mesh of every machine, and at loopback", async () => {
    await run(`tar -C / -c bin/busybox | belt --host node2 docker import - ${boxImage}
      belt docker service create --detach=false --quiet --name hello --no-resolve-image --limit-memory 64M \\
        --constraint node.hostname==node2 --hostname '{{.Node.Hostname}}' --publish 8080:80 \\
        ${boxImage} /bin/busybox nc -ll -p 80 -e /bin/busybox hostname`);
    for (const at of [...["mg1", "node1", "node2"].map((name) => `$(belt ip --private ${name})`), "127.0.0.1"])
      expect(await run(`timeout 60 bash -c "cat </dev/tcp/${at}/8080"`)).toBe("node2\n");
  });

  it("limits the memory of a task inside a machine", async () => {
    expect(await run("belt exec hello -- /bin/busybox cat /sys/fs/cgroup/memory.max")).toBe(`${64 * 2 ** 20}\n`);
  });

  it("limits the memory of a machine, which outlives a process that takes more", async () => {
    await run("belt resize node1 512mb --yes");
    const greedy = "belt ssh node1 -- 'head -c 700M /dev/zero | tail >/dev/null; exit $?'";
    expect((await vm.run(line(greedy))).code).toBe(137);
    expect(await run("belt ssh node1 -- systemctl is-active ssh docker")).toBe("active\nactive\n");
  });

  it("is left with nothing after belt down", async () => {
    await run("belt down laptop --yes");
    expect(await things()).toBe(before);
  });
});
