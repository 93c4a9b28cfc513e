import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { unloadedModules } from "../../src/providers/local/host/kernel.ts";
import { missingPackages as missingForMachines } from "../../src/providers/local/requirements.ts";
import { programFolders } from "../../src/util/fs/host-files.ts";
import { reasonToLeaveOut, type TestHost, thisHost } from "./needs.ts";
import { withoutServices } from "./without-services.ts";

/** Programs that tests start, and Debian's packages of them. The local provider has a list of its own. */
const packages: Readonly<Record<string, string>> = {
  strace: "strace",
  ssh: "openssh-client",
  sshd: "openssh-server",
  busybox: "busybox-static",
  zsh: "zsh",
  fish: "fish",
  tcsh: "tcsh",
  python3: "python3",
  chromium: "chromium",
  docker: "docker-cli",
  git: "git",
  openssl: "openssl",
  ps: "procps",
  restic: "restic",
};

/** The packages whose programs a host lacks. */
export function missingPackages({ hasProgram }: Pick<TestHost, "hasProgram">): readonly string[] {
  return Object.entries(packages).flatMap(([program, name]) => (hasProgram(program) ? [] : [name]));
}

/** As root on Debian, installs the packages and loads the kernel modules that tests need. For other users it does nothing. */
export async function setup(): Promise<void> {
  const host = thisHost();
  if (host.platform !== "linux" || host.uid !== 0) return;
  // After a plain `su`, the PATH lacks the folders of sshd, ip and what dpkg runs.
  process.env["PATH"] = programFolders(process.env).join(":");
  const { hasProgram } = thisHost();
  const hasMachines = reasonToLeaveOut("machines", host) === undefined;
  const missing = [
    ...missingPackages({ hasProgram: (name) => (name === "busybox" ? hasStaticBusybox() : hasProgram(name)) }),
    ...(hasMachines ? await missingForMachines({ env: process.env }) : []),
  ];
  if (missing.length > 0 && !hasProgram("apt-get")) {
    console.error(`Some tests will fail: this host lacks what Debian has in ${missing.join(", ")}.`);
    return;
  }
  if (missing.length > 0) install(missing);
  const modules = hasMachines ? await unloadedModules() : [];
  if (modules.length === 0) return;
  console.error(`Loading the kernel modules that the tests' machines need: ${modules.join(", ")}.`);
  run(["modprobe", "-a", ...modules]);
}

/** Tests make container images of this one file, so it must not name a dynamic linker, as that of the package `busybox` does. */
function hasStaticBusybox(): boolean {
  return existsSync("/bin/busybox") && !readFileSync("/bin/busybox").subarray(0, 4096).includes("/ld-");
}

function install(missing: readonly string[]): void {
  console.error(`Installing what the tests need, with apt-get: ${missing.join(", ")}. This takes a few minutes, once.`);
  run(["apt-get", "update", "-q"]);
  // Before Debian 13, the client comes only together with the daemon.
  const hasClientAlone = run(["apt-cache", "pkgnames", "docker-cli"]).split("\n").includes("docker-cli");
  const names = missing.map((name) => (name === "docker-cli" && !hasClientAlone ? "docker.io" : name));
  const apt = ["apt-get", "install", "-y", "-q", "--no-install-recommends", "-o", "DPkg::Lock::Timeout=300"];
  const disabled = withoutServices("/", (env) => {
    // It takes the place of the package busybox. Nothing else may be removed.
    if (names.includes("busybox-static")) run([...apt, "busybox-static"], env);
    run([...apt, "--no-remove", ...names], env);
  });
  const left = disabled.length > 0 ? `, and these are left disabled: ${disabled.join(", ")}` : "";
  console.error(`Installed. No service was started${left}.`);
}

/** Blocks, so that an interrupt ends the program first, and this process only when it has cleaned up. */
function run([file = "", ...words]: readonly string[], more: Readonly<Record<string, string>> = {}): string {
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive", ...more };
  const { status, stdout, stderr, error } = spawnSync(file, words, { env, encoding: "utf8", maxBuffer: 2 ** 26 });
  if (status === 0) return stdout;
  const said = error?.message ?? `${stdout}${stderr}`.trim().split("\n").slice(-20).join("\n");
  throw new Error(`cannot get what the tests need: \`${[file, ...words].join(" ")}\` failed:\n${said}`);
}
