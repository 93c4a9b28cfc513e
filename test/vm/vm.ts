import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { openSync } from "node:fs";
import { mkdir, readFile } from "node:fs/promises";
import { createServer } from "node:net";
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { cargoDisk } from "./cargo-disk.ts";
import { openShell, type Shell } from "./shell.ts";
import { folderOf, type Suite } from "./suites.ts";
import { type SystemDisk, systemDisk } from "./system-disk.ts";
import { openTranscript, type Transcript } from "./transcript.ts";

/** A Debian with a kernel of its own, fresh each time. Disposing powers it off; nothing of it is left but its disks and logs. */
export interface Vm extends AsyncDisposable {
  /** Runs a line of bash and resolves with how it ended. */
  readonly run: Shell;
  /** Runs a line of bash that has to succeed, and resolves with its standard output. */
  script(line: string, timeoutMs?: number): Promise<string>;
}

const bootMs = 1_800_000;
const powerOffMs = 120_000;

/** Boots a fresh Debian, with nothing done to it but `unloading`, a line of bash that takes what it needs from {@link cargoDisk} in /mnt. */
export async function openVm(suite: Suite, unloading: string): Promise<Vm> {
  const folder = folderOf(suite);
  const system = await systemDisk(suite);
  const vm = await bootVm({ folder, system, memoryMiB: 5120, devices: drive(await cargoDisk(folder)) });
  try {
    await vm.script(`mount -o ro /dev/vdb /mnt && (${unloading}) && umount /mnt`, bootMs);
  } catch (error) {
    await vm[Symbol.asyncDispose]();
    throw error;
  }
  return vm;
}

/** A virtual machine to start. */
export interface Hardware {
  /** For its logs. */
  readonly folder: string;
  readonly system: SystemDisk;
  readonly memoryMiB: number;
  readonly processors?: number;
  /** More arguments of QEMU. */
  readonly devices?: readonly string[];
  /** The end of the kernel's command line. */
  readonly kernelArguments?: string;
}

/** Starts a virtual machine, and waits until it answers on a port of this host's loopback. */
export async function bootVm(hardware: Hardware): Promise<Vm> {
  const { folder, system } = hardware;
  await mkdir(folder, { recursive: true });
  const transcript = openTranscript(path.join(folder, "transcript.log"));
  const port = await freePort();
  transcript.line(`Booting ${path.basename(folder)}`);
  const network = ["-netdev", `user,id=net,hostfwd=tcp:127.0.0.1:${port}-:22`, "-device", networkCard];
  const qemu = startQemu({ ...hardware, devices: [...drive(system.disk), ...network, ...(hardware.devices ?? [])] });
  const run = openShell(port, system, transcript);
  try {
    await untilItAnswers(openShell(port, system, silent), qemu);
  } catch (error) {
    qemu.kill("SIGKILL");
    throw new Error(`${path.basename(folder)} did not boot:\n${await endOf(consoleLog(folder))}`, { cause: error });
  }
  return { run, script: scriptsOf(run), [Symbol.asyncDispose]: () => powerOff(run, qemu) };
}

const silent: Pick<Transcript, "line"> = { line: () => {} };

/** The card for the network with the id `net`. */
export const networkCard = "virtio-net-pci,netdev=net,romfile=";

/** What a machine writes to such a disk is forgotten. */
const drive = (file: string): readonly string[] => ["-drive", `file=${file},if=virtio,format=raw,snapshot=on`];

const emulated = "tcg,thread=multi";
const { BELT_VM_ACCELERATOR: accelerator = emulated } = process.env;

/** The arm64 processor is that of a Raspberry Pi 4. */
const boards = {
  amd64: { qemu: ["qemu-system-x86_64", "-accel", accelerator, "-cpu", "max"], console: "ttyS0" },
  arm64: { qemu: ["qemu-system-aarch64", "-accel", emulated, "-M", "virt", "-cpu", "cortex-a72"], console: "ttyAMA0" },
};

/** Starts QEMU, which dies with this process however that ends. The system disk and the network are among the devices. */
export function startQemu({
  folder,
  system,
  memoryMiB,
  processors = 2,
  devices = [],
  kernelArguments = "",
}: Hardware): ChildProcess {
  const board = boards[system.architecture];
  const argv = [
    ...[...board.qemu, "-smp", `${processors}`, "-m", `${memoryMiB}`, "-display", "none", "-monitor", "none"],
    ...["-kernel", system.kernel, "-initrd", system.initrd, "-serial", `file:${consoleLog(folder)}`],
    ...["-append", `root=/dev/vda rw console=${board.console} net.ifnames=0 mitigations=off ${kernelArguments}`],
    ...devices,
  ];
  const log = openSync(path.join(folder, "qemu.log"), "w");
  return spawn("setpriv", ["--pdeathsig", "KILL", ...argv], {
    env: { ...process.env, TMPDIR: folder },
    stdio: ["ignore", log, log],
  });
}

const consoleLog = (folder: string): string => path.join(folder, "console.log");

async function freePort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  server.close();
  if (address === null || typeof address === "string") throw new Error("no port of this host's loopback is free");
  return address.port;
}

async function untilItAnswers(run: Shell, qemu: ChildProcess): Promise<void> {
  const end = Date.now() + bootMs;
  while (Date.now() < end) {
    if (qemu.exitCode !== null) throw new Error(`QEMU ended with ${qemu.exitCode}: see qemu.log`);
    if ((await run("systemctl is-system-running --wait", 60_000)).code !== 255) return;
    await delay(2_000);
  }
  throw new Error(`no answer over SSH in ${bootMs / 1000} seconds`);
}

function scriptsOf(run: Shell): Vm["script"] {
  return async (line, timeoutMs) => {
    const { code, stdout, output } = await run(line, timeoutMs);
    if (code !== 0) throw new Error(`${line.trim()} ended with ${code}:\n${output}`);
    return stdout;
  };
}

async function endOf(file: string): Promise<string> {
  return (await readFile(file, "utf8")).split("\n").slice(-40).join("\n");
}

async function powerOff(run: Shell, qemu: ChildProcess): Promise<void> {
  if (qemu.exitCode !== null || qemu.signalCode !== null) return;
  const ended = once(qemu, "exit");
  await run("systemctl poweroff");
  const inTime = await Promise.race([ended.then(() => true), delay(powerOffMs, false, { ref: false })]);
  if (!inTime) qemu.kill("SIGKILL");
  await ended;
}
