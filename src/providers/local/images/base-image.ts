import path from "node:path";
import { BeltError } from "../../../util/errors.ts";
import { makeFolder, movePath, readTextIfThere, removePath, writeFileAtomic } from "../../../util/fs/files.ts";
import { linkOnce, namesIn } from "../../../util/fs/host-files.ts";
import type { Host } from "../host/host.ts";
import { imageFolder } from "../layout.ts";
import type { ImageRecord } from "../store.ts";

/** The Debian releases for base images, by image name. */
export const codenames: Readonly<Record<string, string>> = { "debian-13": "trixie", "debian-12": "bookworm" };

/** What a cloud's Debian image contains, as far as it matters here. */
const packages = [
  ...["systemd-sysv", "dbus", "openssh-server", "sudo", "ca-certificates", "curl", "gnupg"],
  ...["iproute2", "iptables", "iputils-ping", "kmod", "less", "netbase", "procps"],
];

/** Files from mmdebstrap or a package that must not be in an image, because they belong to a single machine or to none. */
const leftovers = ["etc/hostname", "etc/resolv.conf", "etc/machine-id", "var/lib/dbus/machine-id"];

/** Settings of the host's apt that may be needed to reach and trust its mirror. */
const aptSettings = ["Acquire::http::Proxy", "Acquire::https::Proxy", "Acquire::Check-Valid-Until"];

/** Builds a base image from Debian's packages, under a temporary name that is changed at the end. Call with the images locked. */
export async function buildBase(
  host: Host,
  name: string,
  onLine: (line: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const codename = codenames[name];
  if (codename === undefined) throw new BeltError("internal", `${name} is not a base image`);
  const draft = `${imageFolder(host.store.root, `.${name}`)}.draft`;
  const root = path.join(draft, "root");
  await host.command(["rm", "-rf", "--one-file-system", draft], { signal });
  await makeFolder(draft);
  try {
    const sources = sourceLines(await hostMirror(), codename);
    const argv = ["mmdebstrap", "--mode=root", "--variant=minbase", `--include=${packages.join(",")}`];
    await host.command([...argv, ...(await aptOptions(host, signal)), codename, root, ...sources], { signal, onLine });
    await finish(root);
    const record = await describeImage(host, { name, folder: root }, signal);
    await writeFileAtomic(path.join(draft, "image.json"), JSON.stringify(record, undefined, 2));
    await movePath(draft, imageFolder(host.store.root, name));
  } catch (cause) {
    signal.throwIfAborted();
    throw new BeltError("provider.requirements", `could not build the image ${name} from Debian's packages`, {
      hint: "Check that this host can reach its Debian mirror: apt-get update",
      cause,
    });
  } finally {
    await host.run(["rm", "-rf", "--one-file-system", draft], { signal: new AbortController().signal });
  }
}

/** The record of an image, with its size on disk. */
export async function describeImage(
  host: Host,
  image: { readonly name: string; readonly folder: string; readonly base?: string; readonly engine?: string },
  signal: AbortSignal,
): Promise<ImageRecord> {
  const { folder, ...rest } = image;
  const printed = await host.command(["du", "-s", "-B1", folder], { signal });
  return {
    version: 1,
    ...rest,
    bytes: Number.parseInt(printed, 10),
    createdAt: new Date(host.clock.now()).toISOString(),
  };
}

/** Prepares Debian's image to boot in systemd-nspawn, with sshd for keys only. */
async function finish(root: string): Promise<void> {
  const hostKeys = (await namesIn(path.join(root, "etc/ssh"))).filter((file) => file.startsWith("ssh_host_"));
  for (const file of [...leftovers, ...hostKeys.map((key) => `etc/ssh/${key}`)])
    await removePath(path.join(root, file));
  // Otherwise apt's lock would be taken at a random hour, on every machine of a host.
  for (const timer of ["apt-daily.timer", "apt-daily-upgrade.timer"])
    await removePath(path.join(root, "etc/systemd/system/timers.target.wants", timer));
  await writeFileAtomic(path.join(root, "etc/ssh/sshd_config.d/keys-only.conf"), keysOnly);
  await writeFileAtomic(path.join(root, "usr/local/lib/beltkit/open-cgroups"), openCgroups, 0o755);
  const units = path.join(root, "etc/systemd/system");
  await writeFileAtomic(path.join(units, "beltkit-cgroups.service"), cgroupsUnit);
  await makeFolder(path.join(units, "sysinit.target.wants"));
  await linkOnce("../beltkit-cgroups.service", path.join(units, "sysinit.target.wants/beltkit-cgroups.service"));
}

async function aptOptions(host: Host, signal: AbortSignal): Promise<readonly string[]> {
  const { stdout } = await host.run(["apt-config", "dump", ...aptSettings], { signal });
  const lines = stdout.split("\n").filter((line) => /^Acquire::\S+ "[^"]+";$/.test(line));
  return lines.map((line) => `--aptopt=${line}`);
}

const keysOnly = `PermitRootLogin prohibit-password
PasswordAuthentication no
KbdInteractiveAuthentication no
`;

const openCgroups = `#!/bin/sh
# systemd-nspawn shows the host's version 1 cgroup hierarchies read-only, and the engine has to make groups in them. Only the
# view from inside is changed: below it is this machine's own group alone.
findmnt --raw --noheadings --output TARGET --types cgroup,cgroup2 | while read -r target; do
  mount -o remount,bind,rw "$target" || mount -o remount,rw "$target" || echo "$target stays read-only"
done
# The engine shares mounts with its containers.
mount --make-rshared /
`;

const cgroupsUnit = `[Unit]
Description=Writable control groups for the container engine
DefaultDependencies=no
Before=sysinit.target containerd.service docker.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/local/lib/beltkit/open-cgroups

[Install]
WantedBy=sysinit.target
`;

/** Where Debian's packages come from: the archive, and its security updates if the host has a source for them. */
export interface Mirror {
  readonly archive: string;
  readonly security: string | undefined;
}

const debianMirror: Mirror = {
  archive: "http://deb.debian.org/debian",
  security: "http://deb.debian.org/debian-security",
};

/** The Debian mirror that this host itself uses, from its apt configuration; Debian's own if it has none. */
export async function hostMirror(folder = "/etc/apt"): Promise<Mirror> {
  const parts = path.join(folder, "sources.list.d");
  const files = (await namesIn(parts)).filter((name) => /\.(list|sources)$/.test(name));
  const paths = [path.join(folder, "sources.list"), ...files.map((name) => path.join(parts, name))];
  const texts = await Promise.all(paths.map((file) => readTextIfThere(file)));
  return parseMirror(paths.flatMap((file, index) => sourcesOf(file, texts[index] ?? "")));
}

/** The lines of sources.list for one release of Debian. */
export function sourceLines(mirror: Mirror, codename: string): readonly string[] {
  return [
    `deb ${mirror.archive} ${codename} main`,
    `deb ${mirror.archive} ${codename}-updates main`,
    ...(mirror.security === undefined ? [] : [`deb ${mirror.security} ${codename}-security main`]),
  ];
}

/** Finds Debian's archives among apt's source URLs. */
export function parseMirror(sources: readonly string[]): Mirror {
  const urls = sources.map((url) => url.replace(/\/+$/, "")).filter((url) => /^https?:/.test(url));
  const archive = urls.find((url) => /\/debian$/.test(url));
  const security = urls.find((url) => /\/debian-security$/.test(url));
  return archive === undefined ? debianMirror : { archive, security };
}

/** The URLs in a file of apt sources, in one-line or deb822 format. Source: sources.list(5). */
export function sourcesOf(file: string, text: string): readonly string[] {
  const lines = text.split("\n").filter((line) => !line.startsWith("#"));
  if (file.endsWith(".sources"))
    return lines.flatMap((line) => (/^URIs:\s*(.+)$/i.exec(line)?.[1] ?? "").split(/\s+/).filter(Boolean));
  return lines.flatMap((line) => /^deb\s+(?:\[[^\]]*\]\s+)?(\S+)/.exec(line)?.[1] ?? []);
}
