import { X509Certificate } from "node:crypto";
import { readCertificate } from "../../pki/fits.ts";
import type { Connection } from "../../ssh/connection.ts";
import { unlockedNodeKey } from "../../swarm/node-key.ts";
import { BeltError } from "../../util/errors.ts";
import type { Secret } from "../../util/secret.ts";
import { addStrayLinksDropIn, removeStrayLinks } from "./engine/stray-links.ts";
import { stageFunctions } from "./steps/file-scripts.ts";
import { decodedField, field, mustRunScript } from "./steps/script.ts";

/** Where engines keep their data unless they are told otherwise. */
export const usualRoot = "/var/lib/docker";

/** Lines of a shell script that find an engine's data folder, as `$root`, whether it runs or not. systemd is asked only if a file has the flag. */
export const findRoot = `
root=$(sed -n 's/.*"data-root"[[:space:]]*:[[:space:]]*"\\([^"]*\\)".*/\\1/p; s/^[^#]*--data-root.*/--/p' \\
  /etc/default/docker /etc/systemd/system/docker.service /etc/systemd/system/docker.service.d/*.conf /etc/docker/daemon.json 2>/dev/null || :)
root=\${root##*'
'}
if [ "$root" = -- ]; then
  root=$(systemctl show -p ExecStart docker)
  case $root in *DOCKER_OPTS*) root="$root $(sed -n '/^DOCKER_OPTS=/h; \${x;p;}' /etc/default/docker 2>/dev/null || :)" ;; esac
  root=$(printf %s "$root" | sed -nE "s/.*--data-root[= ]+([^\\"' ]+).*/\\\\1/p")
fi
root=\${root:-${usualRoot}}`;

/** How long an engine is paused at most, in seconds, even if this process or the connection ends. Elections begin after 10. */
const longestPause = 4;

/** How often a busy host may try, and how long its engine works in between, in seconds: longer than a pause, whose end may be to come. */
const mostTries = 4;
const betweenPauses = longestPause + 1;

/** Where the copy is on the machine until it was read, below the engine's own folder. */
const copyFolder = "beltkit-backup";

/**
 * Pauses the engine, without stopping it: containers go on, and the other managers do not notice. A service of systemd resumes it,
 * whatever happens to this script. The engine's tasks are left out: a restored engine would start them before it asks a manager.
 */
const copyScript = `
root=$1 copy=$1/${copyFolder}
pid=$(systemctl show -p MainPID docker.service) && pid=\${pid#MainPID=}
if [ "\${pid:-0}" -eq 0 ]; then echo 'docker.service is not running' >&2; exit 1; fi
trap 'code=$?; kill -CONT "$pid"; [ "$code" -eq 0 ] || rm -rf "$copy"' EXIT
trap 'exit 129' HUP INT TERM
copy_paused() {
  rm -rf "$copy" && mkdir -m 700 "$copy" && cd "$root" || exit 1
  systemd-run --quiet --collect sh -c "sleep ${longestPause}; kill -CONT $pid" || exit 1
  kill -STOP "$pid"
  left=40
  while grep -hs '^State:' /proc/"$pid"/task/*/status | grep -qv '[[:space:]][Tt]'; do
    left=$((left - 1))
    if [ "$left" -eq 0 ]; then why='the engine is busy with its disk and does not pause'; return 1; fi
    sleep 0.05
  done
  find swarm/certificates swarm/raft -type f ! -name '*.tmp' -exec cp -a --sparse=always --parents -t "$copy" {} + || exit 1
  why='copying took too long'
  grep -q '^State:[[:space:]]*[Tt]' /proc/"$pid"/status
}
tries=${mostTries}
until copy_paused; do
  kill -CONT "$pid"
  tries=$((tries - 1))
  if [ "$tries" -eq 0 ]; then echo "$why" >&2; exit 1; fi
  sleep ${betweenPauses}
done
kill -CONT "$pid"`;

/**
 * Copies the state of a manager while its engine is paused, for a fraction of a second: the engine's folder `swarm` without its
 * tasks and its settings, as a tar that is compressed with gzip.
 *
 * @param rootFolder of the engine, such as `/var/lib/docker`.
 * @throws BeltError `ssh.*`
 */
export async function readSwarmState(
  connection: Connection,
  rootFolder: string,
  signal: AbortSignal,
): Promise<Uint8Array> {
  await mustRunScript(
    connection,
    { title: "copy the state of the swarm", text: copyScript, args: [rootFolder], deadlineMs: 180_000 },
    signal,
  );
  const chunks: Buffer[] = [];
  const pack = [
    "sh",
    "-c",
    'tar -C "$1" -czSf - swarm && rm -rf -- "$1"',
    "belt-backup",
    `${rootFolder}/${copyFolder}`,
  ];
  const { code } = await connection.exec(pack, {
    signal,
    sudo: true,
    collect: false,
    deadlineMs: 600_000,
    onStdout: (chunk) => void chunks.push(chunk),
  });
  if (code === 0) return Buffer.concat(chunks);
  throw new BeltError("ssh.command-failed", `${connection.name}: cannot read the copy of the swarm's state`, {
    hint: `Check whether its disk is full: belt ssh ${connection.name} -- df`,
  });
}

/** In the swarm's folder of a restored engine: when the state was copied. It stays until the node leaves the swarm. */
const markFile = "swarm/beltkit-restored";

const installScript = `
root=$1 new=$1/beltkit-restore
rm -rf "$new" && mkdir -m 700 "$new" && tar -C "$new" -xzf "$new.tgz" && rm "$new.tgz" || exit 1
printf %s "$2" >"$new/${markFile}"
mkdir -p -m 700 "$root/swarm" && rm -rf "$root/swarm/certificates" "$root/swarm/raft" && mv "$new"/swarm/* "$root/swarm" || exit 1
rm -rf "$new"`;

/**
 * Puts a copied state on a machine whose engine is in no swarm. The engine ignores it until it is told to start a swarm alone; it
 * need not restart for that.
 *
 * @param at when the state was copied.
 * @throws BeltError `ssh.*`
 */
export async function putSwarmState(
  connection: Connection,
  { rootFolder, archive, at }: { readonly rootFolder: string; readonly archive: Uint8Array; readonly at: string },
  signal: AbortSignal,
): Promise<void> {
  await connection.writeFile(`${rootFolder}/beltkit-restore.tgz`, archive, 0o600, signal);
  const script = { title: "put the state of the swarm in its place", text: installScript, args: [rootFolder, at] };
  await mustRunScript(connection, script, signal);
}

/**
 * Opens a manager's key on its disk, if it is locked, so that the engine can start the swarm alone. The manager locks it again once
 * it runs.
 *
 * @param unlockKeys the swarm's unlock key, and any before it.
 * @returns whether it was locked.
 * @throws BeltError `ssh.*`; `swarm.locked` if no key fits.
 */
export async function openNodeKey(
  connection: Connection,
  { rootFolder, unlockKeys }: { readonly rootFolder: string; readonly unlockKeys: readonly Secret[] },
  signal: AbortSignal,
): Promise<boolean> {
  const file = `${rootFolder}/swarm/certificates/swarm-node.key`;
  const locked = await readNodeKey(connection, rootFolder, signal);
  const opened = await unlockedNodeKey(locked, unlockKeys);
  if (opened === locked) return false;
  await connection.writeFile(file, Buffer.from(opened), 0o600, signal);
  return true;
}

/** Restarts the engine, also one that systemd has given up on. @throws BeltError `ssh.*` */
export async function restartEngine(connection: Connection, signal: AbortSignal): Promise<void> {
  const text = `${stageFunctions}
${addStrayLinksDropIn} && systemctl daemon-reload
systemctl reset-failed docker.service docker.socket 2>/dev/null
systemctl restart docker.service`;
  await mustRunScript(connection, { title: "restart the engine", text, deadlineMs: 180_000 }, signal);
}

/** What a node's own certificate says of it. */
export interface NodeCertificate {
  /** Whether its engine can act as a manager, whatever the engine says. */
  readonly isManager: boolean;
  readonly swarmId: string | undefined;
  /** The root certificates that the node trusts, PEM. */
  readonly roots: string;
}

/** Reads a node's certificate; `undefined` if it has none. @throws BeltError `ssh.*` */
export async function readNodeCertificate(
  connection: Connection,
  rootFolder: string,
  signal: AbortSignal,
): Promise<NodeCertificate | undefined> {
  const args = ["swarm-node.crt", "swarm-root-ca.crt"].map((name) => `${rootFolder}/swarm/certificates/${name}`);
  const text = 'say pem "$(base64 -w0 "$1" 2>/dev/null)"; say roots "$(base64 -w0 "$2" 2>/dev/null)"';
  const fields = await mustRunScript(
    connection,
    { title: "read the node's certificate", readOnly: true, text, args },
    signal,
  );
  const [pem = "", roots = ""] = [decodedField(fields, "pem"), decodedField(fields, "roots")];
  if (pem === "") return undefined;
  const { subject } = new X509Certificate(pem);
  return { isManager: subject.includes("OU=swarm-manager"), swarmId: /^O=(\w+)$/m.exec(subject)?.[1], roots };
}

/** What a machine has of a swarm on its disk, whether its engine runs or not. */
export interface SwarmTraces {
  /** Whether the engine is a node of a swarm when it runs. */
  readonly isIn: boolean;
  /** When the state was copied that it was restored from; absent if it never was. */
  readonly restoredFrom: string | undefined;
}

/** Looks for the state of a swarm on a machine. @throws BeltError `ssh.*` */
export async function swarmTraces(connection: Connection, signal: AbortSignal): Promise<SwarmTraces> {
  const text = `
${findRoot}
if [ -e "$root/swarm/docker-state.json" ]; then say in yes; fi
if [ -e "$root/${markFile}" ]; then say at "$(cat "$root/${markFile}")"; fi`;
  const found = await mustRunScript(
    connection,
    { title: "look for the state of a swarm", readOnly: true, text },
    signal,
  );
  return { isIn: found.has("in"), restoredFrom: found.get("at")?.[0] };
}

/** Reads a node's private key as it is on its disk, locked or not. @throws BeltError `ssh.*` */
export async function readNodeKey(connection: Connection, rootFolder: string, signal: AbortSignal): Promise<string> {
  const args = [`${rootFolder}/swarm/certificates/swarm-node.key`];
  const script = { title: "read the manager's key", text: 'say key "$(base64 -w0 "$1")"', args };
  return decodedField(await mustRunScript(connection, script, signal), "key") ?? "";
}

/**
 * The role in a node's certificate, if that is of this swarm and has expired: the node can then neither start nor renew it.
 *
 * @throws BeltError `ssh.*`
 */
export async function expiredRole(
  connection: Connection,
  { swarmId, nowMs }: { readonly swarmId: string | undefined; readonly nowMs: number },
  signal: AbortSignal,
): Promise<"manager" | "worker" | undefined> {
  const text = `${findRoot}\nsay pem "$(base64 -w0 "$root/swarm/certificates/swarm-node.crt" 2>/dev/null)"`;
  const pem = decodedField(
    await mustRunScript(connection, { title: "read the node's certificate", readOnly: true, text }, signal),
    "pem",
  );
  const certificate = readCertificate(pem ?? "");
  const subject = certificate?.subject.split("\n") ?? [];
  if (!certificate || !subject.includes(`O=${swarmId}`) || Date.parse(certificate.validTo) >= nowMs) return undefined;
  return subject.includes("OU=swarm-manager") ? "manager" : "worker";
}

/** Without this file an engine starts outside of any swarm, and leaves its certificates and its Raft log alone. */
const dormantScript = `${findRoot}
systemctl stop docker.socket docker.service
systemctl reset-failed docker.socket docker.service 2>/dev/null
rm -f "$root/swarm/docker-state.json" || exit 1
${removeStrayLinks}
systemctl start docker.socket
systemctl start docker.service`;

/**
 * Restarts an engine so that it does not load its swarm state. Only such an engine accepts an expired certificate when it is told to
 * start the swarm alone; it then issues itself a new one.
 *
 * @throws BeltError `ssh.*`
 */
export async function restartOutsideSwarm(connection: Connection, signal: AbortSignal): Promise<void> {
  const script = { title: "restart the engine outside of its swarm", text: dormantScript, deadlineMs: 180_000 };
  await mustRunScript(connection, script, signal);
}

/** Where a node looks for its managers and where it joined, each `host:port`, and its data folder. @throws BeltError `ssh.*` */
export async function readKnownManagers(
  connection: Connection,
  signal: AbortSignal,
): Promise<{ readonly managers: readonly string[]; readonly joinedAt: string; readonly rootFolder: string }> {
  const text = `${findRoot}
say root "$root"
say managers "$(base64 -w0 "$root/swarm/state.json" 2>/dev/null)"
say joinedAt "$(sed -n 's/.*"RemoteAddr":"\\([^"]*\\)".*/\\1/p' "$root/swarm/docker-state.json" 2>/dev/null)"`;
  const fields = await mustRunScript(connection, { title: "read the list of managers", readOnly: true, text }, signal);
  const found = (decodedField(fields, "managers") ?? "").matchAll(/"addr":"([^"]+)"/g);
  return {
    managers: [...found].flatMap(([, at]) => at ?? []),
    joinedAt: field(fields, "joinedAt"),
    rootFolder: field(fields, "root"),
  };
}

/** Only a whole copy gets its name. A part that is gone already was copied by an interrupted run. */
const moveScript = `${findRoot}
systemctl stop docker.socket
systemctl stop docker.service || exit 1
cd "$root" || exit 1
if [ -n "$1" ] && [ -e "swarm/$1" ]; then
  rm -rf swarm.copying && cp -a --sparse=always swarm/ swarm.copying && mv swarm.copying "swarm.aside-$(date +%s)" || exit 1
  rm -rf "swarm/$1" || exit 1
fi
[ -z "$2" ] || { printf %s "$2" >swarm/state.json.new && mv swarm/state.json.new swarm/state.json; }`;

/** How an engine's swarm state differs at its next start. */
interface StateEdit {
  /** The part to remove, once a copy of the whole state is set aside. */
  readonly without?: "docker-state.json" | "raft";
  /** The managers to look for, with the ids of their nodes. */
  readonly managers?: readonly { readonly id: string; readonly address: string }[];
}

/** Stops an engine, and edits its swarm state. @throws BeltError `ssh.*` */
export async function stopForMove(
  connection: Connection,
  { without, managers }: StateEdit,
  signal: AbortSignal,
): Promise<void> {
  const peers = managers && JSON.stringify(managers.map(({ id, address }) => ({ node_id: id, addr: address })));
  const script = { title: "prepare the engine for new addresses", text: moveScript, deadlineMs: 180_000 };
  await mustRunScript(connection, { ...script, args: [without ?? "", peers ?? ""] }, signal);
}
