import { digest } from "../../util/digest.ts";

/** What a cloud's Debian image contains, as far as it matters here, and socat for published ports. */
const packages = [
  ...["systemd-sysv", "dbus", "openssh-server", "sudo", "ca-certificates", "curl", "gnupg"],
  ...["iproute2", "iptables", "iputils-ping", "kmod", "less", "netbase", "procps", "socat"],
];

/** In a privileged container these would act on the host's consoles, kernel or disks. The timers would take apt's lock at any hour. */
const masked = [
  ...["getty.target", "getty@.service", "console-getty.service", "getty-static.service"],
  ...["systemd-binfmt.service", "proc-sys-fs-binfmt_misc.automount", "proc-sys-fs-binfmt_misc.mount"],
  ...[
    "systemd-udevd.service",
    "systemd-udev-trigger.service",
    "systemd-modules-load.service",
    "systemd-pstore.service",
  ],
  ...["sys-kernel-config.mount", "sys-kernel-debug.mount", "sys-kernel-tracing.mount"],
  ...["fstrim.timer", "e2scrub_all.timer", "apt-daily.timer", "apt-daily-upgrade.timer"],
];

/** The first process of a machine. */
export const bootFile = "/usr/local/lib/beltkit/boot";

const boot = String.raw`#!/bin/sh
set -e
# Process 1 ignores what it does not handle, such as SIGRTMIN+3, the signal to stop.
trap "exit 0" 37

# The engine shares mounts with its containers.
mount --make-rshared /

# The kernel's settings are the host's, except those of the network.
mount --bind /proc/sys/net /proc/sys/net
mount --rbind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
mount -o remount,bind,ro /sys

# The outer engine's resolver is on loopback, where containers do not look. Let it answer at the gateway's address too.
gateway=$(ip -4 route show default | cut -d ' ' -f 3)
relay() {
  port=$(ss -Hln --"$1" src 127.0.0.11 | sed -n 's/.*127\.0\.0\.11:\([0-9]*\).*/\1/p')
  for chain in PREROUTING OUTPUT; do
    iptables -t nat -I $chain -d "$gateway" -p "$1" --dport 53 -j DNAT --to-destination "127.0.0.11:$port" || return
  done
}
resolver=127.0.0.11
if echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet && relay udp && relay tcp; then resolver=$gateway; fi
rest=$(grep -E '^(search|options)' /etc/resolv.conf || true)
printf 'nameserver %s\n%s\n' "$resolver" "$rest" >/etc/resolv.conf

# Docker Desktop and its like have this name for the user's computer. On Linux, that is the gateway.
timeout 1 getent hosts host.docker.internal >/dev/null || echo "$gateway host.docker.internal" >>/etc/hosts

exec /sbin/init
`;

/** Turns Debian's image into that of a machine. */
export const recipe = `set -eu
export DEBIAN_FRONTEND=noninteractive
apt-get -o Acquire::Retries=3 -o APT::Update::Error-Mode=any update -q
apt-get -o Acquire::Retries=3 -o Dpkg::Use-Pty=0 install -qy --no-install-recommends ${packages.join(" ")}
rm -f /usr/sbin/policy-rc.d /etc/ssh/ssh_host_* /var/lib/dbus/machine-id
apt-get clean
: >/etc/machine-id
for unit in ${masked.join(" ")}; do ln -sf /dev/null "/etc/systemd/system/$unit"; done
mkdir -p /usr/local/lib/beltkit
mkdir -p -m 700 /root/.ssh
printf '%s\\n' 'PermitRootLogin prohibit-password' 'PasswordAuthentication no' 'KbdInteractiveAuthentication no' \\
  >/etc/ssh/sshd_config.d/keys-only.conf
cat >${bootFile} <<'END'
${boot}END
chmod 755 ${bootFile}
`;

/** An image's name on the engine. Another recipe or base gives another name, so nothing outdated is used. */
export function tagOf(image: string, base: string): string {
  return `beltkit-machine:${image}-${digest({ recipe, base }).slice(0, 12)}`;
}
