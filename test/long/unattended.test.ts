import { readFile } from "node:fs/promises";
import { afterAll, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import type { Outside } from "../support/outside.ts";
import { leastOfEach, runningReplicas } from "../support/replicas.ts";
import { endingOf, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

/**
 * Shell functions for a folder that stands in for Debian's security archive. `pack NAME VERSION` makes a package of what is in `build`,
 * `have` installs a first version, and `renew` offers a real package again, with its scripts and a higher version.
 */
const archive = String.raw`
mkdir -p /srv/archive/build/DEBIAN && cd /srv/archive
build() { dpkg-deb --root-owner-group -Znone --build build $1.deb >/dev/null; rm -r build; mkdir -p build/DEBIAN; }
hook() { printf '#!/bin/sh\n%s\n' "$2" >build/DEBIAN/$1; chmod 755 build/DEBIAN/$1; }
pack() {
  printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: test\nDescription: test\n' $1 $2 >build/DEBIAN/control
  build $1
}
have() { pack $1 1; dpkg -i $1.deb >/dev/null; }
renew() {
  dpkg -L $1 | sed -n 's,^/,./,p' | tar -C / --no-recursion --ignore-failed-read -cf - -T - | tar -C build -xf -
  for part in $(dpkg-query --control-list $1); do cp "$(dpkg-query -c $1 $part)" build/DEBIAN/$part; done
  dpkg-query -s $1 | sed -e '/^Status:/d; /^Conffiles:/d; /^ \//d; /^Version:/s/$/+new/' >build/DEBIAN/control
  build $1
}
publish() {
  for deb in *.deb; do
    dpkg-deb -f $deb
    printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' $deb $(stat -c %s $deb) $(sha256sum <$deb | cut -c -64)
  done >Packages
  printf 'Origin: Debian\nLabel: Debian-Security\nCodename: trixie-security\nDate: %s\nSHA256:\n %s %s Packages\n' \
    "$(date -Ru)" $(sha256sum <Packages | cut -c -64) $(stat -c %s Packages) >Release
  rm -rf /etc/apt/sources.list.d/* /var/lib/apt/lists/* /var/lib/apt/periodic/*
  echo 'deb [trusted=yes] copy:/srv/archive ./' >/etc/apt/sources.list
}`;

let rig: Rig;
let machines: readonly Outside[];
const onEach = (script: string) => Promise.all(machines.map((machine) => machine.script(script)));
const offering = (lines: string) => `${archive}\n${lines}\npublish`;
const bootId = "cat /proc/sys/kernel/random/boot_id";
const running = () => onEach(`${bootId}; systemctl show -P MainPID docker containerd; docker ps -q`);
const renewed = () => onEach("dpkg-query -W | grep '+new$' | cut -f 1 | xargs");
const upgrade = async (...words: string[]) => endingOf(await rig.belt("upgrade", ...words, "--yes", "--json"));

beforeAll(async () => {
  const page = await readFile(new URL("../../docs/rollouts.md", import.meta.url), "utf8");
  const [, recipe] = /## Automatic security updates[^#]*?```yaml\n([^`]+)```/.exec(page);
  const groups = `groups:
  managers: { role: manager, machines: mg1, availability: active }
  workers: { role: worker, machines: node1, host: { packages: [needrestart] } }\n`;
  rig = await openRig("unattended", `rollout: { hold: 1s }\n${recipe}${groups}`);
  expect(endingOf(await rig.up())).toBe("done");
  machines = await Promise.all(["node1", "mg1"].map(rig.machine));
  await using folder = await temporaryFolder();
  await rig.belt("--host", "mg1,node1", "docker", "import", await busyboxTar(folder.path), "localhost:1/box:1");
  await machines[1].script(
    "docker service create -d --no-resolve-image --name web --replicas 2 --stop-grace-period 1s localhost:1/box:1 /bin/busybox sleep 7777",
  );
  await until(
    async () => (await runningReplicas(machines, "web")) === 2,
    () => "the service does not run",
  );
});
afterAll(() => rig[Symbol.asyncDispose]());

it("upgrades real tools and unused libraries beside running tasks", async () => {
  await machines[0].script(offering("for name in tzdata diffutils libedit2; do renew $name; done"));
  const [before, marks] = [await running(), await onEach("apt-mark showauto")];
  expect((await rig.belt("upgrade", "hosts", "node1", "--dry-run")).stderr).toContain("3 packages, keeps its tasks");
  expect(await upgrade("hosts", "node1")).toBe("done");
  expect((await renewed())[0]).toMatch(/^diffutils libedit2\S* tzdata\n$/);
  expect([await running(), await onEach("apt-mark showauto")]).toEqual([before, marks]);
  expect(await machines[0].script("ls /var/tmp")).not.toContain("beltkit");
});

it.each([
  ["runc, which has no scripts", "renew runc"],
  ["a library that is in use", "renew zlib1g"],
  ["a script in the old version", "hook prerm true; have old; pack old 2"],
  ["a script in the new version", "have new; hook postinst true; pack new 2"],
  ["a trigger", "have early; echo activate update-initramfs >build/DEBIAN/triggers; pack early 2"],
  ["firmware", "have blob; install -D /dev/null build/usr/lib/firmware/blob; pack blob 2"],
  ["a package that cannot be downloaded", "have lost; pack lost 2; publish; rm lost.deb; exit"],
])("plans a drain for %s", async (_, lines) => {
  await machines[0].script(offering(`rm -f *.deb; ${lines}`));
  expect((await rig.belt("upgrade", "hosts", "node1", "--dry-run")).stderr).toMatch(/node1 +worker +1 package$/m);
});

it("the manual's recipe installs updates, but neither reboots nor touches the engine and its runtime", async () => {
  const dockers = "containerd.io docker-ce"; // empty stand-ins beside Debian's packages
  await onEach(
    offering(`rm -f *.deb
systemctl is-active apt-daily.timer && systemctl is-active apt-daily-upgrade.timer || exit 1
apt-mark unhold docker.io docker-cli # as on a host that came with its engine
sed -i '/^Conflicts: docker-ce,/d' /var/lib/dpkg/status
for name in containerd runc docker.io docker-cli; do renew $name; done
for name in ${dockers}; do have $name; pack $name 1+new; done
have kernel; hook postinst /etc/kernel/postinst.d/unattended-upgrades; pack kernel 1+new`),
  );
  const before = await running();
  await onEach("systemctl start apt-daily.service; systemctl start apt-daily-upgrade.service");
  for (const names of await renewed()) {
    expect(names).toContain("kernel");
    expect(names).not.toMatch(/containerd|runc|docker/);
  }
  // As after the update of a library, where needrestart restarts services without asking.
  const deferred = await machines[0].script(
    "cd /usr/bin; cp containerd copy; mv copy containerd; needrestart -l -r a 2>&1",
  );
  expect(deferred).toMatch(/deferred:[\s\S]*containerd/);
  expect(await running()).toEqual(before);

  const withoutRecipe = await machines[1].script(
    "mv /etc/apt/apt.conf.d/99swarm /srv; unattended-upgrade -v --download-only 2>&1; ls /var/cache/apt/archives; mv /srv/99swarm /etc/apt/apt.conf.d",
  );
  for (const name of ["containerd", "runc", "docker.io", ...dockers.split(" ")])
    expect(withoutRecipe).toMatch(new RegExp(`^${name}_.*new`, "m"));
  await onEach(offering(`for name in ${dockers}; do dpkg -P $name; rm $name.deb; done`));
});

it("upgrade engine then delivers those updates node by node", async () => {
  const { least } = await leastOfEach(machines, ["web"], async () => expect(await upgrade("engine")).toBe("done"));
  expect(least).toEqual({ web: 2 });
  for (const names of await renewed()) expect(names).toMatch(/containerd .*docker\.io .*runc/);
  const programs = await onEach(
    "for id in $(systemctl show -P MainPID docker containerd); do readlink /proc/$id/exe; done",
  );
  expect(programs.join()).not.toContain("deleted");
});

it("status warns of the due reboots without failing, and its fix ends the warning", async () => {
  const { code, stderr } = await rig.belt("status", "--check");
  expect([code, stderr]).toEqual([0, expect.stringContaining("a reboot is due on mg1,node1")]);
  const before = await onEach(bootId);
  expect(await upgrade(.../reboot is due.* Next: belt upgrade (.*)/.exec(stderr)[1].split(" "))).toBe("done");
  expect((await onEach(bootId)).filter((id) => before.includes(id))).toEqual([]);
  expect((await rig.belt("status", "--check")).stderr).not.toContain("reboot");
});
