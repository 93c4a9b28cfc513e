import type { Suite } from "./suites.ts";

/** A Debian to boot. */
export interface System {
  readonly suite: Suite;
  readonly architecture: "amd64" | "arm64";
  /** For mmdebstrap. */
  readonly options: readonly string[];
}

const booting = "systemd-sysv,dbus,apparmor,openssh-server,ca-certificates";

/** A standard installation, with what README's first command asks for, and its busybox. */
function workstation(suite: Suite): System {
  const packages = `linux-image-amd64,${booting},nodejs,npm,libatomic1,busybox-static`;
  return { suite, architecture: "amd64", options: ["--variant=important", `--include=${packages}`] };
}

/** A cloud's small image. Its initramfs has only the modules for the system disk, which saves minutes under emulation. */
function server(architecture: System["architecture"], more: string): System {
  const basics = "udev,kmod,ifupdown,iproute2,procps,e2fsprogs,sudo,busybox-static";
  const initramfs = [
    'cd "$1" && mkdir -p etc/initramfs-tools/conf.d usr/share/initramfs-tools/modules.d',
    "echo MODULES=list >etc/initramfs-tools/conf.d/small",
    "printf '%s\\n' virtio_pci virtio_blk ext4 >usr/share/initramfs-tools/modules.d/small",
  ];
  const packages = `linux-image-cloud-${architecture},${booting},${basics},${more}`;
  const options = ["--variant=minbase", `--include=${packages}`, `--setup-hook=${initramfs.join(" && ")}`];
  return { suite: "trixie", architecture, options };
}

/** The systems, by the names of their folders. */
export const systems = {
  bookworm: workstation("bookworm"),
  trixie: workstation("trixie"),
  cloud: server("amd64", "cloud-init,docker.io,docker-cli"),
  arm64: server("arm64", "libatomic1"),
};
