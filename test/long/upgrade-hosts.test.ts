import { isDeepStrictEqual } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import type { Outside } from "../support/outside.ts";
import { leastOfEach, runningReplicas } from "../support/replicas.ts";
import { endingOf, managersAndWorkers, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

/**
 * Installs two packages, of which one is held and the other has a file that its owner changed, and offers apt newer versions of both,
 * with other such files; these ask for a reboot. A third package is only offered.
 */
const offerPackages = `
mkdir -p /srv/packages && cd /srv/packages
for version in 1 2; do
  for package in plain held extra; do
    mkdir -p build/DEBIAN build/etc
    printf 'Package: %s\\nVersion: %s\\nArchitecture: all\\nMaintainer: Nobody <nobody@example.org>\\nDescription: for a test\\n' \\
      $package $version >build/DEBIAN/control
    echo /etc/$package.conf >build/DEBIAN/conffiles
    echo "version $version" >build/etc/$package.conf
    printf '#!/bin/sh\\n[ -z "$2" ] || { : >/run/reboot-required; sleep 2; }\\n' >build/DEBIAN/postinst
    chmod 755 build/DEBIAN/postinst
    dpkg-deb --root-owner-group --build build $package.deb >/dev/null
    rm -r build
    [ $version = 2 ] || [ $package = extra ] || dpkg -i $package.deb >/dev/null
  done
done
apt-mark hold held >/dev/null
echo mine >/etc/plain.conf
for package in plain held extra; do
  dpkg-deb -f $package.deb
  printf 'Filename: ./%s.deb\\nSize: %s\\n' $package $(stat -c %s $package.deb)
  printf 'SHA256: %s\\n\\n' $(sha256sum $package.deb | cut -d ' ' -f 1)
done >Packages
rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/srv/packages ./' >/etc/apt/sources.list`;

const groups = `rollout: { hold: 2s }\n${managersAndWorkers(2)}`;
const names = ["node1", "node2", "mg1"];
let rig: Rig;
let machines: readonly Outside[];
beforeAll(async () => {
  rig = await openRig("up-hosts", groups);
  expect(endingOf(await rig.up())).toBe("done");
  machines = await Promise.all(names.map(rig.machine));
  await Promise.all(machines.map((machine) => machine.script(offerPackages)));
  await using folder = await temporaryFolder();
  const tar = await busyboxTar(folder.path);
  expect((await rig.belt("--host", "node[1:2]", "docker", "import", tar, "localhost:1/box:1")).code).toBe(0);
  const options = ["--detach", "--no-resolve-image", "--replicas", "2", "--constraint", "node.role==worker"];
  const service = [
    "docker",
    "service",
    "create",
    "--name",
    "web",
    ...options,
    "localhost:1/box:1",
    "/bin/busybox",
    "sleep",
    "7777",
  ];
  expect((await rig.belt(...service)).code).toBe(0);
  await until(
    async () => (await runningReplicas(machines, "web")) === 2,
    () => "the service does not run",
  );
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

const onEach = (script: string): Promise<readonly string[]> =>
  Promise.all(machines.map((machine) => machine.script(script)));
const bootIds = () => onEach("cat /proc/sys/kernel/random/boot_id");

/** Resolves once the packages of a machine are new, which is before its reboot. */
const untilUpgraded = (machine: Outside | undefined) =>
  until(
    async () => (await machine?.script("ls /run/reboot-required 2>/dev/null || true")) !== "",
    () => "the packages are not upgraded",
  );
const rollout = async () => JSON.parse((await rig.belt("rollout", "status", "--json")).stdout).rollout;

it("upgrades packages and reboots each host, the only manager too; paused or killed in between, it goes on", async () => {
  const before = await bootIds();
  const shown = await rig.belt("upgrade", "hosts", "--dry-run");
  expect([...shown.stderr.matchAll(/^ +(\S+) +(?:worker|manager) +1 package$/gm)].map(([, name]) => name)).toEqual(
    names,
  );
  const resume = ["rollout", "resume", "--yes", "--json"];
  const { least, samples } = await leastOfEach(machines, ["web"], async () => {
    const first = rig.start("upgrade", "hosts", "--yes", "--json");
    await untilUpgraded(machines[0]);
    expect(await rollout()).toMatchObject({ state: "under way", underWay: ["node1"], left: ["node2", "mg1"] });
    expect((await rig.belt("rollout", "pause")).code).toBe(0);
    const paused = await first.ended;
    expect([paused.code, paused.stderr]).toEqual([
      3,
      expect.stringMatching(/paused after node1.*\n.*belt rollout resume/),
    ]);
    expect(await rollout()).toMatchObject({ state: "paused", done: ["node1"], left: ["node2", "mg1"] });
    const second = rig.start(...resume);
    await untilUpgraded(machines[1]);
    second.kill();
    await second.ended;
    expect(await rollout()).toMatchObject({
      state: "interrupted",
      done: ["node1"],
      underWay: ["node2"],
      left: ["mg1"],
    });
    const again = await rig.belt(...resume);
    expect(endingOf(again), again.stdout + again.stderr).toBe("done");
  });
  expect(await rollout()).toMatchObject({ state: "done", done: names, next: null });
  expect(least).toEqual({ web: 2 });
  expect(samples).toBeGreaterThan(10);
  expect((await bootIds()).filter((id) => before.includes(id))).toEqual([]);
  const found = await onEach("dpkg-query -W plain held; cat /etc/plain.conf; apt-mark showhold");
  for (const lines of found) expect(lines).toMatch(/^held\t1\nplain\t2\nmine\n(\S+\n)*docker\.io\n/);
  // A manager that has just rebooted does not know the state of all nodes yet.
  const nodes = async (): Promise<readonly string[]> =>
    (await rig.belt("docker", "node", "ls", "--format", "{{.Hostname}} {{.Status}} {{.Availability}}")).stdout
      .trim()
      .split("\n")
      .sort();
  const ready = ["mg1", "node1", "node2"].map((name) => `${name} Ready Active`);
  await until(
    async () => isDeepStrictEqual(await nodes(), ready),
    () => "not all nodes are ready and active again",
  );
});

it("then there is nothing to upgrade", async () => {
  expect(endingOf(await rig.belt("upgrade", "hosts", "--yes", "--json"))).toBe("unchanged");
});

it("sets what the file says of hosts without a restart, and former values of the kernel once that is removed", async () => {
  const look = () => onEach("cat /proc/sys/net/ipv4/ip_local_port_range; systemctl show -p MainPID docker");
  const before = await look();
  await rig.describe(`host: { sysctl: { net.ipv4.ip_local_port_range: "20000 60000" }, packages: [extra] }\n${groups}`);
  expect((await rig.belt("plan")).stdout).toMatch(/tune +mg1/);
  expect(endingOf(await rig.up())).toBe("done");
  expect(await look()).toEqual(before.map((lines) => lines.replace(/^\d+\t\d+/, "20000\t60000")));
  expect(await onEach("dpkg-query -W extra")).toEqual(names.map(() => "extra\t2\n"));
  expect(endingOf(await rig.up())).toBe("unchanged");
  const hooks = 'hooks: { afterReach: "echo once >>/srv/runs", healthy: "test -e /srv/runs" }';
  await rig.describe(
    `host: { files: [{ path: /etc/shop/token, content: "it is $5", mode: "600" }], ${hooks} }\n${groups}`,
  );
  expect(endingOf(await rig.up())).toBe("done");
  expect(endingOf(await rig.up())).toBe("unchanged");
  expect(await onEach("cat /etc/shop/token; stat -c ' %a %U' /etc/shop/token; cat /srv/runs")).toEqual(
    names.map(() => "it is $5 600 root\nonce\n"),
  );
  await rig.describe(groups);
  expect(endingOf(await rig.up())).toBe("done");
  expect(await look()).toEqual(before);
});
