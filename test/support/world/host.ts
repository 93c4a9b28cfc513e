import { createHash } from "node:crypto";
import { applicationFailures } from "../../../src/core/hosts/engine/engine-unit.ts";
import {
  daemonJsonFile,
  earlyBindFile,
  fitFile,
  loginsFile,
  mountDropInFile,
  ownedFile,
  ownedLoginsFile,
  proxyFile,
  serviceDropInFile,
  socketDropInFile,
} from "../../../src/core/hosts/steps/paths.ts";
import { hostProofFile } from "../../../src/providers/hosts.ts";
import type { Connect, Connection, ExecOptions, ExecResult } from "../../../src/ssh/connection.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { containerRecords } from "../swarm/endings.ts";
import { registered } from "../swarm/raft.ts";
import { archiveScript, engineOn } from "./archives.ts";
import { throwawayEngine, worldEngine } from "./engine.ts";
import { examinationScript } from "./examination.ts";
import { acceptedKey, keyScript, loginScript } from "./keys.ts";
import { type Around, changeWorld, countLook, engines, handled, readWorld, type WorldMachine } from "./state.ts";
import { filesOn, taskRecordsOn, volumesOn } from "./storage.ts";
import { changeMachine, makeCopy, placeCopy, sendCopy } from "./swarm-copies.ts";
import { appliedOn, certificatesOn, receive, withCertificateRead } from "./uploads.ts";

/**
 * Opens connections to the machines of a world: refused unless the machine proves itself with a pinned key, as sshd and its
 * clients do. Their shell knows the scripts of the bootstrap by their titles, and keeps what these change.
 */
export function worldConnect(folder: string, around: Around = { now: Date.now }): Connect {
  return (target) =>
    handled(folder, around, `connect ${target.name}`, async (): Promise<Connection> => {
      const host = hostAt(folder, target.address, around);
      if (!host || host.isSilent)
        throw new BeltError("ssh.unreachable", `${target.name} does not answer`, { retryable: true });
      if (target.port !== host.machine.port)
        throw new BeltError("ssh.unreachable", `${target.name} refuses port ${target.port}`, { retryable: true });
      if (!target.isUnverified && !target.hostKeys.some((key) => sameKey(key, host.machine.hostKey ?? "")))
        throw new BeltError("ssh.host-key", `${target.name} shows another host key`);
      const { name, user } = host.machine;
      if (user !== "root" && target.user !== user)
        throw new BeltError("ssh.auth-refused", `${target.name} refused the key for ${target.user}`);
      const accepted = acceptedKey(host, target);
      const daemon = worldEngine(folder, name, around);
      return {
        name: target.name,
        user: target.user,
        address: target.address,
        hostKey: host.machine.hostKey ?? "",
        otherKey: accepted > 0 ? accepted - 1 : undefined,
        exec: async (argv, options) => {
          await options.beforeInput?.();
          const isRoot = target.user === "root" || options.sudo || argv[0] === "sudo";
          return await handled(
            folder,
            around,
            `exec ${name}`,
            () =>
              loginScript(folder, name, argv, options.stdin) ?? (isRoot ? run(folder, name, argv, options) : denied),
          );
        },
        writeFile: (_, content) =>
          handled(folder, around, `write on ${name}`, () => void receive(folder, name, content)),
        openSocket: (socket) => {
          if (socket.includes("beltkit-proof")) return throwawayEngine(folder, name).dial();
          if (hostAt(folder, target.address, around)?.isEngineOff)
            throw new BeltError("ssh.unreachable", `cannot open /var/run/docker.sock on ${name}`, { retryable: true });
          return daemon.dial();
        },
        terminal: async () => 1,
        [Symbol.asyncDispose]: async () => daemon.hangUp(),
      };
    });
}

/** Every script that these hosts know needs root. */
const denied: ExecResult = { code: 1, stdout: "", stderr: "Permission denied" };

function hostAt(folder: string, address: string, { isInside }: Around): WorldMachine | undefined {
  const reached = isInside ? "privateAddress" : "publicAddress";
  return Object.values(readWorld(folder).machines).find(({ machine }) => machine[reached] === address);
}

function sameKey(left: string, right: string): boolean {
  return left.split(" ").slice(0, 2).join(" ") === right.split(" ").slice(0, 2).join(" ");
}

/** Runs a command. Scripts that came together answer together, as in a real shell. */
export function run(folder: string, name: string, argv: readonly string[], options: ExecOptions): ExecResult {
  const { stdin } = options;
  const sources = typeof stdin === "string" ? stdin.split(/(?=^# beltkit: )/m) : [];
  if (sources.length < 3) return runOne(folder, name, argv, options);
  const answers = sources.slice(1).map((source) => runOne(folder, name, argv, { ...options, stdin: source }));
  const parts = answers.map(({ stdout, code }) => `${stdout}\nbelt-next ${code}\n`);
  return { code: 0, stdout: parts.join(""), stderr: "" };
}

function runOne(folder: string, name: string, argv: readonly string[], options: ExecOptions): ExecResult {
  const { stdin } = options;
  if (argv.includes("belt-backup")) return sendCopy(folder, name, options);
  if (argv.includes("belt-load") || argv.includes("belt-throwaway")) return { code: 0, stdout: "", stderr: "" };
  if (argv.includes("belt-write")) return receive(folder, name, stdin);
  const typed = argv.join(" ") === "systemctl restart docker" ? "restart the engine" : "";
  const title = /^# beltkit: (.*)$/m.exec(typeof stdin === "string" ? stdin : "")?.[1] ?? typed;
  const { machines, nowMs } = readWorld(folder);
  const host = mustHave(machines, name);
  if (host.machine.state.kind === "stopped") throw new BeltError("ssh.closed", `${name} hung up`);
  const own = archiveScript(folder, host, title);
  if (own) return said(folder, title, own.fields, own.table);
  const ofKeys = keyScript(folder, name, title, String(stdin));
  if (ofKeys) return said(folder, title, ofKeys);
  const examined = examinationScript(readWorld(folder), host, title, argv.slice(3));
  if (examined) return said(folder, title, {}, examined.map((line) => `belt.${line}\n`).join(""));
  const {
    configured,
    local,
    engine = engineOn(readWorld(folder), host),
    outdated = ["linux-image-amd64"],
    boots = 1,
  } = host;
  switch (title) {
    case "inspect the host":
      return said(folder, title, {
        ...facts(host.machine.privateAddress ?? "", { configured, engine, nowMs, inSwarm: local?.state === "active" }),
        ...(nowMs < (host.interfaceAtMs ?? 0) && { address: "eth0 198.51.100.9" }),
        settings: host.settings ?? "",
        ...(host.files?.[earlyBindFile] !== undefined && { bindsEarly: "yes" }),
        ...(host.files?.[mountDropInFile] !== undefined && {
          mount: /^# beltkit (.*)/.exec(atob(host.files[mountDropInFile]))?.[1] ?? "",
        }),
        link: "eth0 1500",
        hostProof: host.proof ?? "",
        ...readWorld(folder).networks?.[name],
        ...(host.files?.[ownedLoginsFile] === undefined ? {} : { logins: "yes" }),
      });
    case "read the engine's configuration":
      return said(folder, title, {
        "service.LoadState": "loaded",
        "service.ActiveState": configured && !host.isEngineOff ? "active" : "inactive",
        "service.UnitFileState": "enabled",
        "socket.LoadState": "loaded",
        "socket.ActiveState": "active",
        "socket.UnitFileState": "enabled",
        activated: "yes",
        ...(configured && { configured: "yes" }),
        ...contentsOf(host, configuration),
        ...appliedOn(host),
      });
    case "read the proof of its host key":
      return said(folder, title, { hostProof: host.proof ?? "" });
    case "store the proof of its host key":
      changeMachine(folder, name, () => ({ proof: atob(written(host, String(stdin))[hostProofFile] ?? "").trim() }));
      return said(folder, title, {});
    case "read the certificates":
      return said(folder, title, certificatesOn(host));
    case "read the registry logins":
      return said(folder, title, contentsOf(host, { logins: loginsFile, ownedLogins: ownedLoginsFile }));
    case "set the registry logins":
      changeWorld(folder, ({ machines, ledger }) => {
        const before = mustHave(machines, name);
        return {
          machines: { ...machines, [name]: { ...before, files: written(before, String(stdin)) } },
          ledger: [...ledger, `log in ${name}`],
        };
      });
      return { code: 0, stdout: "", stderr: "" };
    case "read the node's certificate":
      return said(folder, title, {}); // here, a demotion is whole at once
    case "look for the state of a swarm":
      return said(folder, title, {
        ...(local === undefined || local.state === "inactive" ? {} : { in: "yes" }),
        ...(host.restored ? { at: host.restored.at } : {}),
      });
    case "list the tasks that have processes": {
      const world = readWorld(folder);
      return said(folder, title, { now: String(Math.floor(world.nowMs / 1000)) }, taskRecordsOn(world, name));
    }
    case "copy the state of the swarm":
      return makeCopy(folder, name);
    case "start a throwaway engine":
      if (host.isDiskFull) return { code: 1, stdout: "it needs 300 MiB of its disk, and 12 are free", stderr: "" };
      return said(folder, title, {});
    case "wait for a second engine":
    case "ask for a snapshot":
      return said(folder, title, {});
    case "look at the swarm's snapshot":
      return said(folder, title, host.ownState ? { snapshot: "2-64.snap 1000" } : {});
    case "look for a second engine": // here, machines get the addresses that the lost ones had: nothing needs one
      return said(folder, title, {});
    case "put the state of the swarm in its place":
      return placeCopy(folder, name, argv.at(-1) ?? "");
    case "look for newer engines": {
      const known = engines.map(
        (one) => `docker.io | ${one} | http://deb.debian.org/debian trixie/main amd64 Packages\n`,
      );
      const { stdout, ...ended } = said(folder, title, {
        engine: "docker.io",
        installed: engine,
        candidate: engines[1],
      });
      return { ...ended, stdout: stdout + known.join("") };
    }
    case "install the engine": {
      if (host.isAptBroken) return { code: 1, stdout: "E: Unmet dependencies.", stderr: "" };
      const next = argv.find((word) => /^docker(\.io|-ce)=/.test(word))?.replace(/^.*=/, "") ?? engine;
      changeWorld(folder, ({ machines, ledger }) => ({
        machines: { ...machines, [name]: { ...mustHave(machines, name), engine: next, configured: false } },
        ledger: [...ledger, `install ${name}`],
      }));
      return said(folder, title, { dockerd: `Docker version ${next.replace(/^5:/, "")}`, active: "inactive" });
    }
    case "save the engine's current version and settings": {
      const [rollout = "", label = ""] = argv.slice(3);
      const kept = host.kept?.rollout === rollout ? host.kept : { rollout, label, engine, files: host.files ?? {} };
      changeMachine(folder, name, () => ({ kept }));
      return said(folder, title, {});
    }
    case "read the engine's saved version and settings": {
      const { kept } = host;
      if (!kept || kept.rollout !== argv[3]) return said(folder, title, {});
      const isOther = JSON.stringify(kept.files) !== JSON.stringify(host.files ?? {});
      return said(folder, title, {
        was: `docker.io=${kept.engine}`,
        is: `docker.io=${engine}`,
        label: kept.label,
        ...(configured ? {} : { down: "yes" }),
        ...(isOther ? { settings: "other" } : {}),
      });
    }
    case "restore the engine's previous settings":
      changeWorld(folder, ({ machines, ledger }) => {
        const { kept, ...before } = mustHave(machines, name);
        return {
          machines: { ...machines, [name]: { ...before, configured: true, files: kept?.files ?? {} } },
          ledger: [...ledger, `restore ${name}`],
        };
      });
      return said(folder, title, {});
    case "check the files listed in host.files": {
      const found = argv.slice(3).flatMap((file) => {
        const content = host.files?.[file];
        if (content === undefined) return [];
        const digest = createHash("sha256").update(Buffer.from(content, "base64")).digest("hex");
        return [`belt.file=${digest} 644 ${file}\n`];
      });
      return { ...said(folder, title, {}), stdout: found.join("") };
    }
    case "write the files listed in host.files":
      changeWorld(folder, ({ machines, ledger }) => {
        const before = mustHave(machines, name);
        return {
          machines: { ...machines, [name]: { ...before, files: written(before, String(stdin)) } },
          ledger: [...ledger, `write ${name}`],
        };
      });
      return said(folder, title, {});
    case "check which hooks have run": {
      const file = / "\$\(cat (\S+)/.exec(String(stdin))?.[1] ?? "";
      return said(folder, title, { done: Buffer.from(host.files?.[file] ?? "", "base64").toString() });
    }
    case "run the hook afterReach":
    case "run the hook beforeJoin":
    case "run the hook healthy":
      changeWorld(folder, ({ ledger }) => ({ ledger: [...ledger, `${title.replace("run the hook ", "")} ${name}`] }));
      return { code: host.isStubborn ? 1 : 0, stdout: "", stderr: "it does not answer" };
    case "write the certificates":
    case "prepare the engine for a reboot":
    case "record that the hook has run":
      changeMachine(folder, name, (before) => ({ files: written(before, String(stdin)) }));
      return said(folder, title, {});
    case "set the kernel's settings":
      if (host.isStubborn) return { code: 1, stdout: "the kernel refuses it", stderr: "" };
      changeWorld(folder, ({ machines, ledger }) => {
        const settings = /^write (\w+) "\$\(each/m.exec(String(stdin))?.[1] ?? "";
        return {
          machines: { ...machines, [name]: { ...mustHave(machines, name), settings } },
          ledger: [...ledger, `tune ${name}`],
        };
      });
      return said(folder, title, {});
    case "bring containerd back":
      if (host.stuck === "containerd") changeMachine(folder, name, () => ({ stuck: undefined }));
      return said(folder, title, {});
    case "run a container": {
      if (host.stuck) return { code: 124, stdout: "", stderr: "" };
      const settings = Buffer.from(host.files?.[daemonJsonFile] ?? "", "base64");
      if (!settings.includes("fluentd")) return said(folder, title, {});
      return {
        code: 125,
        stdout: "",
        stderr: "docker: Error response from daemon: failed to initialize logging driver",
      };
    }
    case "look for newer packages":
      return { ...said(folder, title, {}), stdout: outdated.map((one) => `belt.package=${one}\n`).join("") };
    case "upgrade the packages":
      if (host.isAptBroken) return { code: 1, stdout: "E: Unmet dependencies.", stderr: "" };
      changeWorld(folder, ({ machines, ledger }) => ({
        machines: { ...machines, [name]: { ...mustHave(machines, name), outdated: [] } },
        ledger: [...ledger, `upgrade ${name}`],
      }));
      return said(folder, title, outdated.some((one) => one.startsWith("linux-image")) ? { reboot: "yes" } : {});
    case "read how containers ended":
      return said(folder, title, containerRecords(readWorld(folder), name));
    case "read the boot ID":
      return said(folder, title, { boot: String(boots) });
    case "reboot":
      changeWorld(folder, ({ machines, ledger }) => ({
        machines: { ...machines, [name]: { ...mustHave(machines, name), boots: boots + 1 } },
        ledger: [...ledger, `reboot ${name}`],
      }));
      return said(folder, title, { boot: String(boots) });
    case "read the list of managers": {
      const nodes = readWorld(folder).swarms[host.swarmId ?? ""]?.nodes ?? [];
      const peers = nodes.flatMap(({ id, manager }) => (manager ? [{ node_id: id, addr: manager.address }] : []));
      return said(folder, title, { root: "/var/lib/docker", managers: btoa(JSON.stringify(peers)) });
    }
    case "claim the machine":
      return said(folder, title, host.claimedBy === undefined ? {} : { holder: host.claimedBy });
    case "redirect the engine to the new manager":
    case "end the redirection":
    case "try the overlay":
    case "end the claim of the machine":
      return said(folder, title, {});
    case "measure the Raft snapshot":
      return said(folder, title, { bytes: String(readWorld(folder).snapshotBytes ?? 0) });
    case "check the mount point /srv/data":
    case "mount the disk data":
      return said(
        folder,
        title,
        Number(argv.at(-1)) / 2 ** 30 > (host.growsToGiB ?? Infinity) ? { small: "resize2fs failed" } : {},
      );
    case "prepare the disk data":
      return said(folder, title, {});
    case "stop the engine and unmount the disks":
      if (host.isDiskBusy) return { code: 1, stdout: "", stderr: "/srv/data is in use" };
      changeWorld(folder, ({ ledger }) => ({ ledger: [...ledger, `fence ${name}`] }));
      return said(folder, title, {});
    case "look for data":
      return said(folder, title, filesOn(readWorld(folder), name, String(stdin)));
    case "list the volumes on the disk":
      return said(
        folder,
        title,
        {},
        volumesOn(readWorld(folder), name)
          .map((one) => `belt.volume=${Object(one).Name}\n`)
          .join(""),
      );
    case "look for an engine's data":
      return said(folder, title, host.volumes || host.containers ? { found: "yes" } : {});
    case "check the disk":
      return said(folder, title, { freeKiB: "20000000" });
    case "take the swarm's state away":
      changeWorld(folder, ({ machines, ledger }) => {
        const { local: _, swarmId: __, ...before } = mustHave(machines, name);
        const after = { ...before, local: undefined, swarmId: undefined, damage: undefined, isEngineOff: false };
        return { machines: { ...machines, [name]: after }, ledger: [...ledger, `clear ${name}`] };
      });
      return { code: 0, stdout: "", stderr: "" };
    case "validate the engine's new settings": {
      const [, text = ""] = /printf %s (\S+)/.exec(String(stdin)) ?? [];
      const isRefused = Buffer.from(text, "base64").includes('"loud"');
      return { code: isRefused ? 3 : 0, stdout: isRefused ? "invalid logging level: loud\n" : "", stderr: "" };
    }
    case "restart the engine":
    case "start the engine":
      if (host.damage) return { code: 1, stdout: "", stderr: "Job for docker.service failed" };
      if (host.stuck) changeMachine(folder, name, () => ({ stuck: undefined }));
      if (host.isEngineOff) changeMachine(folder, name, () => ({ isEngineOff: false }));
      if (title === "restart the engine") changeWorld(folder, (world) => registered(world, name));
      return { code: 0, stdout: "", stderr: "" };
    case "create the gateway bridge":
      changeWorld(folder, ({ ledger }) => ({ ledger: [...ledger, `gateway ${name}`] }));
      return said(folder, title, {});
    case "read the engine's log":
      return { code: 0, stdout: host.damage ?? "", stderr: "" };
    case "try a write to the engine's disk":
      return said(folder, title, host.isDiskFull ? { full: "/var/lib/docker" } : {});
    case "see who has the swarm's ports":
      return said(folder, title, {});
    case "stop the engine":
      return { code: 0, stdout: "", stderr: "" };
    case "configure the engine":
      if (host.damage) return { code: applicationFailures.notStarted, stdout: host.damage, stderr: "" };
      if (mustHave(readWorld(folder).machines, name).isEngineBroken) {
        changeWorld(folder, ({ machines }) => ({
          machines: { ...machines, [name]: { ...mustHave(machines, name), configured: false } },
        }));
        return { code: applicationFailures.notStarted, stdout: "driver not supported", stderr: "" };
      }
      changeWorld(folder, ({ machines, ledger }) => {
        const before = mustHave(machines, name);
        const own = { ...before, configured: true, files: withCertificateRead(written(before, String(stdin))) };
        const isRestart = configured && String(stdin).includes("systemctl stop docker.service");
        const entry = `${isRestart ? "restart" : "bootstrap"} ${name}`;
        return { machines: { ...machines, [name]: own }, ledger: [...ledger, entry] };
      });
      return { code: 0, stdout: "", stderr: "" };
    default:
      return { code: 127, stdout: "", stderr: `this world has no script "${title}"` };
  }
}

/** The files of an engine's configuration, as the script that reads them calls them. */
const configuration = {
  daemonJson: daemonJsonFile,
  owned: ownedFile,
  fit: fitFile,
  dropIn: socketDropInFile,
  proxy: proxyFile,
  proxyDropIn: serviceDropInFile,
};

function contentsOf({ files = {} }: WorldMachine, named: Readonly<Record<string, string>>): Record<string, string> {
  const found = Object.entries(named).map(([key, file]) => [key, files[file]] as const);
  return Object.fromEntries(found.flatMap(([key, content]) => (content === undefined ? [] : [[key, content]])));
}

/** The files after a script that stages some and removes others. */
function written({ files = {} }: WorldMachine, script: string): Readonly<Record<string, string>> {
  const staged: Record<string, string> = {};
  for (const [, file = "", content = ""] of script.matchAll(/^stage (\S+) (\S+)/gm)) staged[file] = content;
  const removed = [...script.matchAll(/^rm -f (.+)$/gm)].flatMap(([, names = ""]) => names.split(" "));
  const all = Object.entries({ ...files, ...staged });
  return Object.fromEntries(all.filter(([file]) => !removed.includes(file)));
}

function facts(
  address: string,
  {
    configured,
    engine,
    nowMs,
    inSwarm,
  }: { readonly configured: boolean; readonly engine: string; readonly nowMs: number; readonly inSwarm: boolean },
): Readonly<Record<string, string>> {
  return {
    os: "Linux",
    kernel: "6.12.0",
    machine: "x86_64",
    system: "debian",
    version: "13",
    codename: "trixie",
    systemd: "yes",
    cgroup: "2",
    freeKiB: "50000000",
    ...(engine !== "" && { dockerd: `Docker version ${engine.replace(/^5:/, "")}` }),
    active: configured ? "active" : "inactive",
    cloudInit: "none",
    ports: "",
    now: String(Math.floor(nowMs / 1000)),
    swarm: inSwarm ? "yes" : "no",
    unused: inSwarm ? "no" : "yes",
    address: `eth0 ${address}`,
    end: "yes",
  };
}

function said(folder: string, title: string, fields: Readonly<Record<string, string>>, rest = ""): ExecResult {
  countLook(folder, title);
  const stdout = Object.entries(fields).map(([key, value]) => `belt.${key}=${value}\n`);
  return { code: 0, stdout: stdout.join("") + rest, stderr: "" };
}

/** A machine that is there. */
export function mustHave(machines: Readonly<Record<string, WorldMachine>>, name: string): WorldMachine {
  const machine = machines[name];
  if (!machine) throw new Error(`the world has no machine ${name}`);
  return machine;
}
