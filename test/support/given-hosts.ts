import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import type { Machine } from "../../src/providers/provider.ts";
import { generateKeyPair } from "../../src/ssh/keys.ts";
import { quoteCommand } from "../../src/util/process/shell.ts";
import { type LocalRoot, openLocalRoot, untilState } from "./local.ts";
import { onceBooted } from "./once-booted.ts";
import { type OwnSsh, openOwnSsh } from "./own-ssh.ts";
import { until } from "./sshd.ts";
import { hostnameOf, login } from "./unlike.ts";

const execute = promisify(execFile);

/** Hosts that nobody of the cluster made: real machines, and the SSH of an operator who gets in. */
export interface GivenHosts extends AsyncDisposable {
  readonly root: LocalRoot;
  readonly own: OwnSsh;
  readonly machines: readonly Machine[];
  /** Runs a line of bash on a host as its operator does: over SSH, as root by sudo, in root's home. */
  run(machine: Machine, ...argv: readonly string[]): Promise<string>;
}

/**
 * Makes hosts from an image, and the operator's known hosts and key for them. They have the host names and the login of unlike.ts, and
 * let the operator in only at their public addresses. With `isUniform` they stay as local machines are: root, port 22, one address.
 */
export async function openGivenHosts(
  names: readonly string[],
  image = "debian-13",
  { isUniform = false } = {},
): Promise<GivenHosts> {
  await using made = new AsyncDisposableStack(); // hosts that do not come up are removed too
  const root = made.use(await openLocalRoot());
  const own = made.use(await openOwnSsh());
  const { signal } = new AbortController();
  const key = generateKeyPair("operator");
  await own.writeKey("id", key.privateKey.reveal());
  const authorizedKeys = [root.publicKey, key.publicKey];
  const requests = names.map((name) =>
    root.request(`given-${process.pid}`, name, { authorizedKeys, options: { image } }),
  );
  await root.provider.shared?.ensure(
    {
      clusterId: `given-${process.pid}`,
      clusterName: "given",
      requests,
      groups: ["workers"],
      authorizedKeys: async () => [],
      firewall: undefined,
      pools: [],
      options: { image },
    },
    signal,
  );
  const outcomes = await root.provider.create(requests, signal);
  const plain = outcomes.map((outcome) => {
    if (outcome.kind === "refused") throw outcome.error;
    return outcome.machine;
  });
  for (const machine of plain) {
    await untilState(root.provider, machine, "running");
    await until(
      async () => (await root.ssh(machine, "true")) === "",
      () => `${machine.name} does not let anybody in`,
    );
  }
  const machines = isUniform ? plain : await Promise.all(plain.map((machine) => makeUnlike(root, machine)));
  await own.writeKnownHosts(machines.map(knownHostLine));
  const run: GivenHosts["run"] = (machine, ...argv) =>
    isUniform ? root.ssh(machine, ...argv) : runWithSudo(own, machine, argv.join(" "));
  const opened = made.move();
  return { root, own, machines, run, [Symbol.asyncDispose]: () => opened.disposeAsync() };
}

/** The keys of a host's entry in a cluster file. */
export function keysOf({ publicAddress, privateAddress, user, port }: Machine): string {
  return `address: ${publicAddress}, privateAddress: ${privateAddress}, user: ${user}, port: ${port}`;
}

/** A host as `belt adopt`, `belt init` and `ssh.jump` take it. */
export function loginAt({ publicAddress, user, port }: Machine): string {
  return `${user}@${publicAddress}:${port}`;
}

export function knownHostLine({ publicAddress, port, hostKey }: Machine): string {
  return `${port === 22 ? publicAddress : `[${publicAddress}]:${port}`} ${hostKey}`;
}

/** The public addresses are a network of their own inside that of the machines, so no packet to either address leaves the bridge. */
async function makeUnlike(root: LocalRoot, machine: Machine): Promise<Machine> {
  const { name, privateAddress = "" } = machine;
  const { user, port } = login;
  const publicAddress = privateAddress.replace(/\d+$/, (last) => String(192 + Number(last)));
  await root.ssh(
    machine,
    `set -e
echo ${hostnameOf(name)} >/etc/hostname; hostname -F /etc/hostname
sed -i 's/^127.0.1.1.*/127.0.1.1 ${hostnameOf(name)}/' /etc/hosts
useradd -m -s /bin/bash -p '*' ${user}; cp -a .ssh ~${user}; chown -R ${user}: ~${user}
echo '${user} ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/${user}
cat >/etc/ssh/sshd_config.d/00-login.conf <<END
Port ${port}
PermitRootLogin no
Match LocalAddress ${privateAddress} Address \${SSH_CLIENT%% *}
  DenyUsers *
END
cat >/etc/systemd/system/public-address.service <<END
[Unit]
Before=ssh.service docker.service
[Service]
Type=oneshot
ExecStart=ip address replace ${publicAddress}/26 dev eth0
[Install]
WantedBy=multi-user.target
END
systemctl enable --quiet --now public-address; systemctl restart ssh`,
  );
  return { ...machine, ...login, publicAddress };
}

/** Reads nothing of the operator's SSH but the key: tests change the rest. */
async function runWithSudo({ folder }: OwnSsh, machine: Machine, line: string): Promise<string> {
  const known = path.join(folder, `known-${machine.id}`);
  await writeFile(known, `${knownHostLine(machine)}\n`, { flag: "a" });
  const options = ["BatchMode=yes", "StrictHostKeyChecking=yes", `UserKnownHostsFile=${known}`, "ConnectTimeout=5"];
  const words = [...options.flatMap((option) => ["-o", option]), "-i", path.join(folder, "id"), "-F", "none"];
  const command = quoteCommand(["sudo", "-nH", "bash", "-c", `cd; ${line}`]);
  return (await onceBooted(() => execute("ssh", [...words, `ssh://${loginAt(machine)}`, command]))).stdout;
}
