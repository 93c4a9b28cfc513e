import { type ClusterContext, type EngineContext, reach } from "../../core/context.ts";
import { briefly } from "../../core/health/obstacles.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { authorityDigest } from "../../state/keys/keyring.ts";
import { authorityFile, authorityKeyFile } from "../../state/keys/keys.ts";
import {
  type History,
  type KeyKind,
  keyNames,
  type Pending,
  pendingOf,
  type Rotations,
  secretDigest,
  tokensDigest,
} from "../../state/keys/rotations.ts";
import type { SwarmObject } from "../../swarm/engine.ts";
import { belt, type Finding, type FindingReport, warning } from "../../util/finding.ts";
import { ownerOf, readTextIfThere } from "../../util/fs/files.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import type { Secret } from "../../util/secret.ts";
import { pemBlocks } from "../../util/text/pem.ts";

/** What rotations have left unfinished, and the keys that are outdated here or have come back. Only autolock takes a request. */
export async function keyFindings(
  context: EngineContext & Pick<ClusterContext, "folder" | "keyring" | "unlockKeys">,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { keyring, folder } = context;
  const [record, outdated] = await Promise.all([keyring.rotations(), keyring.outdatedAuthority()]);
  const begun = interrupted(record).map(({ what, fix }) =>
    warning("certificates.rotation-interrupted", "keys", what, fix),
  );
  const warnings = [...begun, ...unfinishedOn(record, observed)];
  const unlockKey = await askUnlockKey(context, observed, signal);
  if (unlockKey) warnings.push(...(await notKept(context, unlockKey)));
  if (observed.nodes && keyring.swarm) warnings.push(...broughtBack(record.history, keyring.swarm, unlockKey));
  const lost = await keyring.lostAuthority();
  if (lost) warnings.push(warning("certificates.ca-lost", "ca", lost.message, lost.hint ?? ""));
  else if (outdated) {
    const { error, clients } = outdated;
    const effect = {
      current: "this copy cannot issue certificates any more",
      ending: "your client certificate stops working when that rotation is finished",
      refused: "your client certificate no longer works",
    }[clients];
    const matters = clients !== "current" || (await ownerOf(authorityKeyFile(folder))) !== undefined;
    if (matters)
      warnings.push(warning("certificates.ca-outdated", "ca", `${error.message}: ${effect}`, error.hint ?? ""));
  } else if (record.history.ca && Object.keys(record.underWay).length === 0) {
    const isOwner = (await ownerOf(authorityKeyFile(folder))) !== undefined;
    const what = `engines still trust the CA that was replaced on ${record.history.ca.at.slice(0, 10)}`;
    if (isOwner && pemBlocks((await readTextIfThere(authorityFile(folder))) ?? "").length > 1)
      warnings.push(warning("certificates.old-ca-trusted", "ca", what, belt("rotate ca --finish")));
  }
  return warnings;
}

/** The swarm's key, which may be newer than this folder's; `undefined` without autolock, or without an answer. */
async function askUnlockKey(
  context: EngineContext,
  { swarm, machines, by }: Observed,
  signal: AbortSignal,
): Promise<Secret | undefined> {
  const { machine } = machines.find(({ name }) => name === by) ?? {};
  if (!swarm?.autolock || !machine) return undefined;
  const ask = async (inner: AbortSignal) =>
    (await reach(context, machine, inner, readingDeadlineMs)).engine.swarm.unlockKey(inner);
  return await briefly(context, ask, signal);
}

/** A folder with the CA's key is one that people rely on in an emergency. Operators and most pipelines need no unlock key. */
async function notKept(
  { folder, unlockKeys }: Pick<ClusterContext, "folder" | "unlockKeys">,
  key: Secret,
): Promise<readonly Finding[]> {
  if ((await ownerOf(authorityKeyFile(folder))) === undefined) return [];
  if ((await unlockKeys.read()).some((one) => one.reveal() === key.reveal())) return [];
  const what = "this folder lacks the swarm's unlock key, which cannot be fetched once all managers have stopped";
  return [warning("certificates.unlock-key-missing", "swarm", what, belt("swarm unlock-key"))];
}

type Warning = Required<Pick<FindingReport, "fix" | "what">>;

function interrupted({ underWay }: Rotations): readonly Warning[] {
  return Object.entries(underWay).map(([fix, { at, left }]) => ({
    what: `the rotation of ${at.slice(0, 10)} has yet to replace ${left.map((key) => keyNames[key]).join(", ")}`,
    fix,
  }));
}

function unfinishedOn(record: Rotations, { machines }: Observed): readonly Finding[] {
  const left = ({ sshKey, logins, certificates, watcher }: Pending): string =>
    [
      ...(sshKey ? ["the old SSH key"] : logins ? ["logins with a removed key"] : []),
      ...(certificates ? ["the old CA"] : []),
      ...(watcher ? ["a watcher with old keys"] : []),
    ].join(" and ");
  const found = machines.flatMap(({ name, machine }) => {
    const pending = machine && pendingOf(record, machine);
    return pending ? [{ name, left: left(pending), isOff: machine.state.kind === "stopped" }] : [];
  });
  return [...Map.groupBy(found, (one) => `${one.isOff} ${one.left}`).values()].map((some) => {
    const names = some.map(({ name }) => name);
    const message = `a rotation is pending on ${compressNames(names)}, which may still have ${some[0]?.left}`;
    const fix = some[0]?.isOff ? belt("start", compressNames(names)) : belt("up");
    return warning("certificates.rotation-pending", names, message, fix);
  });
}

/** The keys of a swarm that were replaced once, as after a restore from before their rotation. Pure. */
export function broughtBack(history: History, swarm: SwarmObject, unlockKey?: Secret): readonly Finding[] {
  const digests: readonly (readonly [KeyKind, string])[] = [
    ["swarm-ca", authorityDigest(swarm.root ?? "")],
    ["tokens", tokensDigest(swarm)],
    ["unlock-key", unlockKey ? secretDigest(unlockKey) : ""],
  ];
  const back = digests.flatMap(([key, digest]) => (history[key]?.replaced.includes(digest) ? key : []));
  if (back.length === 0) return [];
  const named = back.map((key) => `${keyNames[key]}, replaced on ${history[key]?.at.slice(0, 10)}`).join("; ");
  const message = `the swarm has keys again that were replaced: ${named}`;
  return [warning("certificates.old-keys-restored", "swarm", message, belt("rotate", ...back))];
}
