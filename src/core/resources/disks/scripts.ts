import type { DiskSpec } from "../../../providers/provider-spec.ts";
import type { Disk } from "../../../providers/resources/disk.ts";
import { mountFunctions } from "../../hosts/lost-disks.ts";
import { diskDropInPrefix, fencedFile } from "../../hosts/steps/paths.ts";
import type { Script } from "../../hosts/steps/script.ts";

const longMs = 20 * 60_000;
const headBytes = 4 * 2 ** 20;

const functions = `${mountFunctions}
fail() { echo "$*" >&2; exit 1; }
mount_of() { sed -n 's/^RequiresMountsFor=//p' "${diskDropInPrefix}$1.conf" 2>/dev/null; }
is_small() {
  dumpe2fs -h "$device" 2>/dev/null |
    awk -v all="$bytes" '/^Block count:/ { n = $3 } /^Block size:/ { size = $3 } END { exit !(n && all - n * size > 2 ^ 28) }'
}
obstacle() { # name, mount point
  former=$(mount_of "$1")
  if [ -n "$former" ] && [ "$former" != "$2" ]; then echo "the disk is mounted on $former, and cannot move while this machine exists"
  elif [ "$(readlink -m "$2")" != "$2" ]; then echo "$2 leads through a symbolic link"
  elif mountpoint -q "$2"; then [ -n "$former" ] || echo "another file system is mounted on $2"
  elif [ -e "$2" ] && [ -n "$(ls -A "$2" 2>&1 | head -n 1)" ]; then echo "$2 is not empty, and the disk would hide its files"
  elif grep -qsF " $2 /" /proc/[0-9]*/mountinfo; then echo "a container uses $2, and would not see the disk"
  fi
}`;

/** Reports an `obstacle` if the disk must not be mounted there, why it is `unmounted`, whether it is `small`, and what the host `lacks`. Changes nothing. */
export function surveyScript({ name, mount, sizeGiB }: DiskSpec): Script {
  const text = `${functions}
say obstacle "$(obstacle "$1" "$2")"
loss=$(loss_of "$2")
[ -z "$loss" ] || say unmounted "$loss"
device=$(device_of "$2") bytes=$3
if is_small; then say small yes; fi
command -v mkfs.ext4 >/dev/null || say lacks e2fsprogs`;
  return { title: `check the mount point ${mount}`, text, args: [name, mount, String(sizeGiB * 2 ** 30)] };
}

/**
 * Reports the `device` once it has the disk's own file system. Only a new disk that is proven blank is formatted: blkid's "nothing
 * found" also stands for a device that cannot be read, and mkfs.ext4 asks no question in a script.
 */
export function formatScript(
  { name, uuid, isNew, readsAsNoise }: Pick<Disk, "isNew" | "name" | "readsAsNoise" | "uuid">,
  paths: readonly string[],
  waitSeconds = 60,
): Script {
  // A plug-in for EBS may be older than the trait.
  const blank = (readsAsNoise ?? paths.some((path) => path.includes("Amazon_Elastic_Block_Store"))) ? "noise" : "zeros";
  const text = `${functions}
uuid=$1 mark=$2 blank=$3 left=${waitSeconds}
shift 3
while :; do
  for device; do [ ! -b "$device" ] || break 2; done
  [ $((left -= 1)) -ge 0 ] || fail "its device $1 did not appear within ${waitSeconds} s; detach the disk at the provider, and belt up attaches it again"
  sleep 1
done
refuse() { fail "$device $1, so belt leaves it untouched"; }
# The script of a killed command may still be formatting it.
exec 9>/run/lock/beltkit-disks && flock -w 600 9 || refuse "is being formatted by another command"
[ "$(head -c ${headBytes} "$device" | wc -c)" = ${headBytes} ] || refuse "cannot be read"
if [ "$(blkid -p -o value -s UUID "$device")" != "$uuid" ]; then
  found=$(wipefs --no-act --noheadings --output TYPE "$device") || refuse "cannot be examined"
  [ -z "$found" ] || refuse "holds data that belt did not put there ($(echo $found))"
  [ "$mark" = new ] || refuse "was in use, but its file system is missing or damaged"
  [ "$blank" = noise ] || cmp -s -n ${headBytes} "$device" /dev/zero || refuse "is not blank"
  mkfs.ext4 -q -m 0 -U "$uuid" "$device" || exit 1
fi
say device "$device"`;
  const args = [uuid, isNew ? "new" : "used", blank, ...paths];
  return { title: `prepare the disk ${name}`, text, args, deadlineMs: longMs };
}

const arrivalRulePrefix = "/etc/udev/rules.d/90-beltkit-disk-";
const isEngineWanted = "{ systemctl -q is-active docker.socket || systemctl list-jobs | grep -q docker.socket; }";

/**
 * systemd waits 90 s for a device, and never tries again. This rule of udev starts the engine, and so the mount, whenever the disk
 * arrives: unless somebody has stopped the engine with its socket, or a stale mount is in the way.
 */
const arrivalRule = [
  'ACTION=="add", SUBSYSTEM=="block", ENV{ID_FS_UUID}=="$uuid"',
  `RUN+="/bin/sh -c '! systemctl -q is-active $mount && ${isEngineWanted} && systemctl start --no-block docker || :'"`,
]
  .join(", ")
  .replaceAll('"', '\\"');

/**
 * Mounts a disk by its UUID, now and before the engine at each boot, and lets its file system fill it. Reports whether anything
 * `changed`, and as `small` why the file system could not grow. With `nofail`, a machine without its disk still boots and answers.
 */
export function mountScript({ name, mount, sizeGiB }: DiskSpec, uuid: string, device: string): Script {
  const text = `${functions}
name=$1 mount=$2 uuid=$3 device=$4 bytes=$5 unit=$(unit_of "$2")
why=$(obstacle "$name" "$mount")
[ -z "$why" ] || fail "$why"
rm -f ${fencedFile}
keep() { # file, lines
  file=$1; shift
  [ "$(cat "$file" 2>/dev/null)" != "$(printf '%s\\n' "$@")" ] || return 0
  mkdir -p "\${file%/*}" && printf '%s\\n' "$@" >"$file.new" && sync "$file.new" && mv "$file.new" "$file" || exit 1
  isStale=yes
}
is_ours() { [ "$(mountpoint -d "$mount")" = "$(mountpoint -x "$device")" ] || fail "another file system is mounted on $mount"; }
left=60
while [ "$(blockdev --getsize64 "$device")" -lt "$bytes" ]; do
  [ $((left -= 1)) -ge 0 ] || fail "$device did not reach its new size within 60 s"
  rescan=/sys/class/block/$(basename "$(readlink -f "$device")")/device/rescan
  [ ! -w "$rescan" ] || echo 1 >"$rescan"
  sleep 1
done
keep "${arrivalRulePrefix}$name.rules" "${arrivalRule}"
if mountpoint -q "$mount"; then is_ours; isStale=
else
  # systemd may mount the disk at any moment, and its root, inode 2, must not become immutable.
  (mkdir -p "$mount" && cd "$mount" && { [ "$(stat -c %i .)" = 2 ] || chattr +i .; }) || exit 1
  if is_small; then e2fsck -f -p "$device"; [ $? -gt 1 ] || resize2fs "$device"; fi
  isStale=yes
fi
keep "/etc/systemd/system/$unit" '[Mount]' "What=/dev/disk/by-uuid/$uuid" "Where=$mount" Type=ext4 Options=nofail \\
  '[Install]' WantedBy=multi-user.target
keep "${diskDropInPrefix}$name.conf" '[Unit]' "RequiresMountsFor=$mount"
if [ -n "$isStale" ]; then
  systemctl enable --quiet "$unit" && sync -f /etc/systemd/system || exit 1
  systemctl start "$unit" || fail "$(journalctl -q -o cat -t mount -n 2 | tr -s '\\n ' ' ')"
  is_ours
  say changed yes
fi
if is_small; then
  if said=$(resize2fs "$device" 2>&1); then say changed yes; else say small "$(echo "$said" | grep -m 1 '^resize2fs:' || echo resize2fs failed)"; fi
fi`;
  const args = [name, mount, uuid, device, String(sizeGiB * 2 ** 30)];
  return { title: `mount the disk ${name}`, text, args, deadlineMs: longMs };
}

/** A container keeps a file system alive in its own namespace after the host has unmounted it. */
const unmount = `
unmount() {
  mountpoint -q "$1" || return 0
  number=$(mountpoint -d "$1")
  sync -f "$1"
  systemctl stop "$(unit_of "$1")" && ! grep -qs "^[0-9]* [0-9]* $number " /proc/[0-9]*/mountinfo
}`;

/** Stops the engine and unmounts these disks. Fails if one stays in use. */
export function fenceScript(names: readonly string[]): Script {
  const text = `${functions}${unmount}
touch ${fencedFile}
systemctl stop docker.socket docker.service
for name; do
  mount=$(mount_of "$name")
  [ -z "$mount" ] || unmount "$mount" || fail "$mount is in use"
done`;
  return { title: "stop the engine and unmount the disks", text, args: names, deadlineMs: 5 * 60_000 };
}

/** Undoes {@link mountScript} while the engine keeps running. Fails, and leaves the disk mounted, if it is in use. */
export function forgetScript(name: string): Script {
  const text = `${functions}${unmount}
mount=$(mount_of "$1") file=${diskDropInPrefix}$1.conf
[ -n "$mount" ] || exit 0
unit=$(unit_of "$mount")
mv "$file" "$file.off" && systemctl daemon-reload || exit 1
if ! unmount "$mount"; then
  mv "$file.off" "$file"; systemctl daemon-reload; systemctl start "$unit"
  fail "$mount is in use"
fi
systemctl disable --quiet "$unit"
rm -f "$file.off" "${arrivalRulePrefix}$1.rules" "/etc/systemd/system/$unit"
chattr -i "$mount" && rmdir "$mount"
systemctl daemon-reload`;
  return { title: `unmount the disk ${name}`, text, args: [name] };
}
