// Loaded now: virtual time would run on while the diagnosis loads it.
import "../../../src/ops/doctor/ladder/climb.ts";
import { certificateFile } from "../../../src/core/hosts/steps/paths.ts";
import { createAuthority } from "../../../src/pki/create-authority.ts";
import { JumpingClock } from "../jumping-clock.ts";
import type { World, WorldMachine } from "./state.ts";

/** The lines that the scripts of `belt doctor` print, without their prefix; `undefined` for another script. No packet is lost here. */
export function examinationScript(
  { nowMs }: World,
  host: WorldMachine,
  title: string,
  args: readonly string[],
): readonly string[] | undefined {
  const disk = `disk=${host.isDiskFull ? "20000000 12288" : "1000000 19012288"} 1000000 900000 /`;
  const reboot = host.awaitsReboot && host.boots === undefined ? ["reboot=yes"] : [];
  const containerd = host.stuck === "containerd" ? ["containerd=silent"] : [];
  switch (title) {
    case "read the disks":
      return [disk, ...reboot, ...containerd];
    case "check the disk":
      return reboot.length > 0 ? ["freeKiB=20000000", ...reboot] : undefined;
    case "look for newer packages":
      if (!host.restartsNothing) return undefined;
      return [...(host.outdated ?? []).flatMap((one) => [`package=${one}`, `inPlace=${one}=2`]), ...reboot];
    case "examine the machine": {
      const { certificatePem } = createAuthority({ commonName: "swarm-ca", clock: new JumpingClock(nowMs) });
      return [
        disk,
        ...reboot,
        ...containerd,
        ...["first", "last"].map((key) => `${key}=${nowMs / 1000}`),
        ...["nodeCertificate", "rootCertificate"].map((key) => `${key}=${btoa(certificatePem)}`),
        `engineCertificate=${host.files?.[certificateFile] ?? ""}`,
        `engine=${host.isEngineOff ? "stopped" : "answers"}`,
        ...(host.damage ? [`log=${btoa(host.damage)}`] : []),
        `listening=${host.local?.state === "active" ? `1F0A ${host.local.isManager ? "0949" : ""}` : ""}`,
      ];
    }
    case "exchange packets":
      return args.slice(3).map((probe) => `proven=${probe.split(",")[1]}`);
    case "start a trial container":
      if (host.isDiskFull) return ["result=fails", "why=Error response from daemon: no space left on device"];
      return ["result=runs", ...(args[1] === "none" ? [] : [`container=100 ${host.machine.privateAddress} 1450`])];
    case "check outbound traffic from containers":
      return ["forward=1", "masquerades=yes"];
    case "read the MTU":
      return ["mtu=1500"];
    case "read the routes to other nodes":
    case "trace packets":
    case "look for a newer containerd and runc":
    case "make a trial network":
    case "end the trial":
      return [];
    default:
      return undefined;
  }
}
