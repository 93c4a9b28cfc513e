/**
 * Compares the record of operators with the machines. Pure. One machine is enough to show that access has ended, but only all of them
 * together can show that it was given: root on one worker must not become root everywhere.
 */
import { fingerprintOf } from "../../ssh/public-key.ts";
import type { AuthorizedKeys, Grant, KeysEdit } from "./authorized-keys.ts";
import { isActive, isConfirmed, latest, mergeOperators, type Operator, stampAfter, stampOf } from "./operators.ts";

/** What the machines that are not new have answered. */
export interface Evidence {
  readonly hosts: readonly AuthorizedKeys[];
  /** Whether all of them have. */
  readonly isComplete: boolean;
  readonly nowMs: number;
}

/** The start of access that only the machines know: any recorded end is later. */
const unknownStart = new Date(0).toISOString();

/** The record, corrected by the machines. An operator on whom they disagree is not confirmed, and is neither added nor removed. */
export function settle(known: readonly Operator[], evidence: Evidence): readonly Operator[] {
  const found = evidence.hosts
    .flatMap(({ grants }) => grants)
    .filter(({ until }) => Date.parse(until) > evidence.nowMs)
    .map(({ name, key, until }) => ({ name, key, until, certifiedUntil: until, since: unknownStart, ended: false }));
  return mergeOperators([...found, ...known]).map((merged) => {
    const recorded = known.find(({ name }) => name === merged.name);
    const one = settleOne(recorded ?? merged, evidence);
    // An end must outlast every line that is left, and covers the logins with their keys.
    const seen = one.ended || one.key !== recorded?.key ? found.filter(({ name }) => name === one.name) : [];
    return (isConfirmed(one) && mergeOperators([...seen, ...(recorded ? [recorded] : []), one])[0]) || one;
  });
}

function settleOne(known: Operator, { hosts, isComplete, nowMs }: Evidence): Operator {
  const own = hosts.map((host) => partOf(host, known));
  const at = latest(stampOf(known), ...own.flatMap(({ receipts }) => receipts.map((one) => one.at)));
  const isRemoved = ({ grants, receipts }: AuthorizedKeys): boolean =>
    receipts.some((one) => one.at === at && (one.ended || grants.length === 0));
  if (own.some(isRemoved)) return { ...known, ended: true, changedAt: at };
  const common = own[0]?.grants.find(
    (grant) => isComplete && own.every(({ grants }) => grants.some((other) => isSame(grant, other))),
  );
  const adopt = ({ key, until }: Grant, changedAt: string): Operator => ({
    ...known,
    ...(!isSame({ key, until }, known) && { key, until, certifiedUntil: latest(until, known.certifiedUntil) }),
    ended: false,
    changedAt,
  });
  if (at > stampOf(known)) {
    if (common && own.every(({ receipts }) => receipts.some((one) => one.at === at))) return adopt(common, at);
    return known.ended ? known : { ...known, changedAt: undefined };
  }
  if (known.ended) return known;
  if (!isConfirmed(known)) {
    if (common) return adopt(common, at);
    const isNowhere = own.every(({ grants }) => grants.length === 0) && isActive(known, nowMs);
    return isComplete && isNowhere ? { ...known, ended: true, changedAt: at } : known;
  }
  // A renewal by an earlier version of belt has a key or a date that the record never had.
  const keys = [known.key, ...(known.earlierKeys ?? [])];
  const isRenewed =
    common && !isSame(common, known) && (!keys.includes(common.key) || common.until > known.certifiedUntil);
  const hadLatest = own.every(({ receipts }) => receipts.some((one) => one.at === at));
  return isRenewed && hadLatest ? adopt(common, stampAfter(0, [at])) : known;
}

/** The lines of a machine that concern an operator. */
export function partOf({ grants, receipts, others }: AuthorizedKeys, { name, key }: Operator): AuthorizedKeys {
  return {
    grants: grants.filter((one) => one.name === name),
    receipts: receipts.filter((one) => one.name === name),
    others: others.filter((line) => line.split(/\s/).includes(key.replace(/^\S+ /, ""))),
  };
}

/** A local time at the end of summer time stands for two moments, an hour apart. */
function isSame(one: Pick<Grant, "key" | "until">, other: Pick<Grant, "key" | "until">): boolean {
  const secondsOf = (time: string): number => Math.floor(Date.parse(time) / 1000);
  return one.key === other.key && [0, 3600].includes(Math.abs(secondsOf(one.until) - secondsOf(other.until)));
}

/** A key that a machine gains or loses. */
export interface KeyChange {
  readonly verb: "add" | "remove";
  readonly operator: Operator;
  readonly key: string;
}

/** A machine's keys, and those of its other lines that belt put there when it created or adopted the machine. */
export interface HostKeys extends AuthorizedKeys {
  readonly seeded: readonly string[];
}

/** What makes a machine match these operators. */
export function editFor(
  host: HostKeys,
  operators: readonly Operator[],
): KeysEdit & { readonly changes: readonly KeyChange[] } {
  const [drop, write, changes]: [string[], Operator[], KeyChange[]] = [[], [], []];
  for (const operator of operators) {
    const { grants, receipts, others } = partOf(host, operator);
    if (receipts.some(({ at }) => at > stampOf(operator))) continue;
    const { ended, key, source } = operator;
    const seeded = ended && source ? others.filter((line) => host.seeded.includes(line)) : [];
    const gone = [...grants.map((one) => one.key), ...seeded.map(() => key)].filter((one) => ended || one !== key);
    const own = [...new Set(gone)].map((one): KeyChange => ({ verb: "remove", operator, key: one }));
    if (!ended && !grants.some((one) => isSame(one, operator))) own.push({ verb: "add", operator, key });
    if (own.length === 0 && receipts.some((one) => one.at === stampOf(operator) && one.ended === ended)) continue;
    drop.push(...seeded, ...[...grants, ...receipts].map(({ line }) => line));
    write.push(operator);
    changes.push(...own);
  }
  return { drop, write, changes };
}

/** Such as `the key of anna (SHA256:…)`. */
export function describeKey({ name, source, key: own }: Operator, key = own): string {
  return `${source ? `${name} of ssh.authorizedKeys` : `the key of ${name}`} (${fingerprintOf(key)})`;
}
