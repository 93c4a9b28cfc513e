import type { Connection } from "../../ssh/connection.ts";
import { commandArguments } from "../../ssh/exec.ts";
import { connectAsOperator, type OwnConnection } from "../../ssh/openssh/connect-as-operator.ts";
import type { OwnHost } from "../../ssh/openssh/own-host.ts";
import { readSshSettings, type SshSettings } from "../../ssh/openssh/settings.ts";
import { fingerprintOf } from "../../ssh/public-key.ts";
import { notWritten, writeCommand } from "../../ssh/write-file.ts";
import { noLongerNeeded } from "../../util/async/clock.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { randomHex } from "../../util/random.ts";
import type { HostEntry } from "../hosts.ts";
import type { CreateOutcome, Machine, MachineRequest, ProviderContext } from "../provider.ts";
import { adoptedMachine } from "./machine.ts";
import { foreignMarker, type Marker, markerFile, markerText, readMarker } from "./marker.ts";
import type { AdoptedHost, Memory } from "./memory.ts";
import { removeKeys, undoMarker } from "./release.ts";
import { publicAddressOf, wayTo } from "./route.ts";
import { type Survey, surveyHost } from "./survey.ts";

/**
 * Adopts a host into the cluster over the operator's own SSH: writes its marker, then adds the authorized keys. Nothing else on
 * it is changed, and nothing at all if it is refused.
 *
 * @throws BeltError `ssh.*` if the operator cannot log in, `provider.refused` for a host of another cluster or machine, and what
 *   `request.inspect` finds.
 */
export async function adoptHost(
  request: MachineRequest,
  { context, memory }: { readonly context: ProviderContext; readonly memory: Memory },
  signal: AbortSignal,
): Promise<CreateOutcome> {
  const entry = hostOf(request);
  const way = wayTo(entry);
  const settings = await readSshSettings(way, context, signal);
  const { user, keyExchanges } = settings;
  const login = { name: request.name, host: way, user, keyExchanges, hostKeys: "strict" } as const;
  await using connection = await connectAsOperator(login, context, signal);
  const at = { publicAddress: publicAddressOf(settings), privateAddress: entry.privateAddress };
  const survey = await surveyAndInspect(connection, request, at, signal);
  const foreign = survey.marker && foreignMarker(survey.marker, { ...request, address: entry.address });
  if (foreign) throw foreign;
  await refuseReplacedKey(request, survey, context);
  const marker = markerFor(request, { user, nowMs: context.clock.now() }, survey);
  const host = recordOf({ request, entry, way, settings, survey, marker });
  const taken = adoptedMachine(host, entry, { kind: "running" });
  const machine: Machine = { ...taken, given: { ...taken.given, settings } };
  await memory.whilePending(host, async () => {
    const claim = { marker, before: survey.marker, keys: missingKeys(request, survey) };
    if (survey.marker && survey.marker.user !== marker.user) await removeKeys(connection, survey.marker, signal);
    await claimHost(connection, claim, signal).catch(async (error: unknown) => {
      if (!survey.marker && isBeltError(error, "ssh.command-failed", "provider.refused")) await memory.drop(host.id);
      throw error;
    });
    await memory.put(host);
  });
  return { kind: survey.marker ? "exists" : "accepted", machine };
}

/** Asks at once whose a host is and whether it is fit. The second question is dropped for a host that has a marker. */
async function surveyAndInspect(
  connection: OwnConnection,
  request: MachineRequest,
  at: Pick<Machine, "publicAddress" | "privateAddress">,
  signal: AbortSignal,
): Promise<Survey> {
  const needless = new AbortController();
  const surveying = surveyHost(connection, request.authorizedKeys, signal);
  const address = surveying.then(({ marker, ownAddress }) =>
    marker ? Promise.reject(noLongerNeeded) : (at.privateAddress ?? ownAddress),
  );
  address.catch(() => needless.abort(noLongerNeeded));
  const inspecting = request.inspect?.(connection, at, AbortSignal.any([signal, needless.signal]), address);
  await Promise.allSettled([surveying, inspecting]);
  const survey = await surveying;
  if (!survey.marker) await inspecting;
  return survey;
}

/** An old export must not bring a replaced key back to a host on which its holder has a login of their own. A restore has no other key. */
async function refuseReplacedKey(request: MachineRequest, survey: Survey, context: ProviderContext): Promise<void> {
  const { name, clusterName } = request;
  const replaced = survey.marker?.replacedKeys ?? [];
  if (!missingKeys(request, survey).some((key) => replaced.includes(fingerprintOf(key)))) return;
  if (await context.cluster?.isKeyRestored?.())
    return context.note?.(
      "the backup's SSH key was replaced since, and hosts accept it again; replace it: belt rotate ssh",
    );
  throw new BeltError(
    "provider.refused",
    `${name}: this copy of ${clusterName} has an SSH key that was replaced since`,
    {
      hint: "Ask for a new file, made with belt export FILE. Then run: belt import FILE",
    },
  );
}

function hostOf({ name, host, size }: MachineRequest): HostEntry {
  if (size !== undefined)
    throw new BeltError("provider.refused", `${name} cannot have the size ${size}: existing hosts have no sizes`, {
      hint: "In the cluster file, remove size from the groups that use the ssh provider.",
    });
  if (host) return host;
  throw new BeltError("provider.refused", `the cluster file lists no host for ${name}`, {
    hint: "List existing hosts in the cluster file, in a group that uses the ssh provider. belt init prints an example.",
  });
}

function markerFor(
  request: MachineRequest,
  { user, nowMs }: { readonly user: string; readonly nowMs: number },
  survey: Survey,
): Marker {
  const { clusterId, clusterName, name: machine, group, specHash } = request;
  const before = survey.marker;
  const createdAt = before?.createdAt ?? new Date(nowMs).toISOString();
  return {
    version: 1,
    clusterId,
    clusterName,
    machine,
    group,
    id: before?.id ?? `ssh-${randomHex(8)}`,
    createdAt,
    specHash,
    user,
    keys: [...new Set([...(before?.user === user ? before.keys : []), ...missingKeys(request, survey)])],
    ...(before?.replacedKeys && { replacedKeys: before.replacedKeys }),
  };
}

function missingKeys(request: MachineRequest, survey: Survey): readonly string[] {
  return request.authorizedKeys.filter((key) => !survey.presentKeys.includes(key));
}

interface Adoption {
  readonly request: MachineRequest;
  readonly entry: HostEntry;
  readonly way: OwnHost;
  readonly settings: SshSettings;
  readonly survey: Survey;
  readonly marker: Marker;
}

function recordOf({ request, entry, way, settings, survey, marker }: Adoption): AdoptedHost {
  const { name, group, clusterId, clusterName } = request;
  const { id, createdAt, specHash, user } = marker;
  return {
    name,
    group,
    id,
    clusterId,
    clusterName,
    createdAt,
    specHash,
    user,
    address: way.address,
    hostname: settings.hostname,
    port: settings.port,
    jump: way.jump ?? settings.proxyJump,
    hostKey: survey.hostKey,
    publicAddress: publicAddressOf(settings),
    privateAddress: entry.privateAddress ?? survey.ownAddress,
  };
}

/** What makes a host a machine of the cluster. */
interface Claim {
  readonly marker: Marker;
  /** The marker that the host has already. */
  readonly before: Marker | undefined;
  /** The public keys that its login user lacks. */
  readonly keys: readonly string[];
}

/**
 * Writes a host's marker as root, then authorizes the keys as the login user, in one session. If the keys cannot be added, a new
 * marker is removed again.
 *
 * @throws BeltError `provider.refused` if somebody else has claimed the host since it was surveyed; `ssh.*`.
 */
export async function claimHost(
  connection: Connection,
  { marker, before, keys }: Claim,
  signal: AbortSignal,
): Promise<void> {
  const content = markerText(marker);
  if (before && content === markerText(before) && keys.length === 0) return;
  const { argv } = writeCommand({ path: markerFile, content, mode: 0o644, isNew: !before });
  const command = ["sh", "-c", scriptFor(content, keys), "sh", ...commandArguments(connection, argv, true)];
  const result = await connection.exec(command, { signal });
  if (result.code === 0) return;
  const { name, user, address } = connection;
  if (!result.stdout.includes("marked")) {
    const winner = before ? undefined : await readMarker(connection, signal);
    throw winner ? claimedMeanwhile(winner, marker, connection) : notWritten(name, markerFile, result);
  }
  if (!before) await undoMarker(connection, marker, signal);
  throw new BeltError(
    "ssh.command-failed",
    `${name}: cannot add the cluster's key to ~${user}/.ssh/authorized_keys: ${result.stderr.trim().split("\n").at(-1)}`,
    { hint: `Check that the user's home folder on the host is writable: ssh ${address}` },
  );
}

function claimedMeanwhile(winner: Marker, { clusterId }: Marker, { name, address }: Connection): BeltError {
  return (
    foreignMarker(winner, { name, clusterId, address }) ??
    new BeltError("provider.refused", `${name} (${address}) was just adopted by another operator of this cluster`, {
      hint: "Wait until the other operator's command has finished, then run the same command again.",
    })
  );
}

/**
 * Passes the marker to the command in its arguments, then appends the keys to the user's own file, without duplicates. Both are public,
 * and as input they would wait for one more round trip.
 */
function scriptFor(marker: string, keys: readonly string[]): string {
  return `set -eu
${quoteCommand(["printf", "%s", marker])} | "$@"
echo marked
${quoteCommand(["set", "--", ...keys])}
[ $# -gt 0 ] || exit 0
umask 077
[ -d "$HOME/.ssh" ] || mkdir -p "$HOME/.ssh"
file=$HOME/.ssh/authorized_keys
: >>"$file"
if [ -n "$(tail -c 1 "$file")" ]; then echo >>"$file"; fi
for key; do grep -qxF -- "$key" "$file" || printf '%s\\n' "$key" >>"$file"; done
if command -v restorecon >/dev/null 2>&1; then restorecon -R "$HOME/.ssh" || :; fi`;
}
