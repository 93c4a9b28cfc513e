import { BeltError, type ErrorCode, isBeltError } from "../../util/errors.ts";
import { expiredPattern } from "../join/membership.ts";
import { leavingHint } from "../join/trouble.ts";

/** An engine's refusal of a call. */
export interface EngineAnswer {
  /** The machine's name. */
  readonly machine: string;
  /** The call, as `POST /swarm/join`. */
  readonly call: string;
  readonly status: number;
  /** The engine's own message. */
  readonly message: string;
}

interface Known {
  readonly pattern: RegExp;
  readonly code: ErrorCode;
  readonly hint: (machine: string) => string;
  readonly retryable?: boolean;
}

/**
 * An engine's refusal as an error: the engine's message, the machine, a code if the case is known, and what to do next. The
 * engine uses few status codes for many cases (a swarm's errors are mostly 500 and 503), so its text has to be matched; that
 * happens only here.
 */
export function refusal(answer: EngineAnswer): BeltError {
  const { machine, call } = answer;
  const said = withoutTokens(answer.message).replace(/^(rpc error: code = \w+ desc = )+/, "");
  const known = casesOf(call).find(({ pattern }) => pattern.test(said));
  if (known === undefined && answer.status === 404)
    return new BeltError("engine.missing", `${machine}: ${said}`, {
      hint: "The object was probably removed in the meantime. Run the same command again.",
    });
  return new BeltError(known?.code ?? "engine.refused", `${machine}: the engine refused ${call}: ${said}`, {
    retryable: known?.retryable ?? false,
    hint:
      known?.hint(machine) ?? `The engine's log may say more: belt ssh ${machine} --sudo -- journalctl -u docker -n 50`,
  });
}

const notManager = /not a swarm manager/i;

/** Whether an engine refused a call because it does not manage a swarm. */
export function isNotManager(error: unknown): boolean {
  return isBeltError(error, "swarm.not-in") || (isBeltError(error, "engine.refused") && notManager.test(error.message));
}

/** Whether an engine refused to create an object because one has that name. */
export function isNameTaken(error: unknown): error is BeltError {
  return isBeltError(error) && /already exists|name conflicts/.test(error.message);
}

function casesOf(call: string): readonly Known[] {
  if (call === "POST /swarm/join") return [...joinCases, ...cases];
  return /^\S+ \/(nodes|services|swarm(?!\/(init|leave))|tasks)\b/.test(call) ? [...cases, unled] : cases;
}

/** Managers pass these calls on to their leader, and report its silence as it comes: as a deadline, or as a lost connection. */
const unled: Known = {
  pattern:
    /deadline exceeded|context canceled|connection (error|refused)|transport|i\/o timeout|no route to host|lost leader status/i,
  code: "swarm.no-leader",
  retryable: true,
  hint: (machine) =>
    `${machine} cannot reach the leader of the managers. Check the network between them with \`belt status\`, then run the same command again.`,
};

/** Refusals that only a join can get. */
const joinCases: readonly Known[] = [
  {
    pattern: /timeout was reached before node joined/i,
    code: "swarm.join",
    retryable: true,
    hint: (machine) => `${machine} keeps trying to join. Run the same command again.`,
  },
  {
    pattern: /remote CA does not match fingerprint/i,
    code: "swarm.token",
    hint: () => "The token belongs to another swarm than the manager at this address. Check with: belt status",
  },
  {
    pattern: /valid join token is necessary|invalid join token/i,
    code: "swarm.token",
    retryable: true,
    hint: () => "The token was probably rotated in the meantime. Run the same command again to use the new one.",
  },
  {
    pattern: /certificate has expired or is not yet valid/i,
    code: "swarm.join",
    hint: (machine) => `Compare the clocks of ${machine} and a manager: belt ssh ${machine} -- date`,
  },
  {
    pattern: /could not connect to prospective new cluster member/i,
    code: "swarm.unreachable",
    retryable: true,
    hint: (machine) => `Managers must be able to reach ${machine} on TCP port 2377 at its advertised address.`,
  },
  {
    pattern:
      /connection refused|no route to host|network is unreachable|i\/o timeout|deadline exceeded|connection error/i,
    code: "swarm.unreachable",
    retryable: true,
    hint: (machine) =>
      `${machine} must be able to reach the manager on TCP port 2377. Check the firewall and the address; belt cannot join nodes through NAT.`,
  },
];

const cases: readonly Known[] = [
  {
    pattern: /update out of sequence/i,
    code: "engine.conflict",
    retryable: true,
    hint: () => "Something else changed the same swarm object at the same time. Run the same command again.",
  },
  {
    pattern: /does not have a leader|no elected primary cluster manager|raft: no leader/i,
    code: "swarm.no-leader",
    retryable: true,
    hint: () => "More than half of the managers must be running and reach each other; belt status shows them.",
  },
  {
    pattern: /needs to be unlocked|encrypted and locked|invalid key provided/i,
    code: "swarm.locked",
    hint: () => "Unlock all locked managers: belt swarm unlock",
  },
  {
    pattern: expiredPattern,
    code: "swarm.half-joined",
    hint: () => "The node's swarm certificate has expired. To renew it: belt recover",
  },
  {
    pattern: /already part of a swarm/i,
    code: "swarm.foreign",
    hint: leavingHint,
  },
  {
    pattern: /^This node is not part of a swarm\.?$/i,
    code: "swarm.not-in",
    hint: () => "The machine left the swarm by itself, or never joined; belt status shows the nodes.",
  },
  {
    pattern: notManager,
    code: "engine.refused",
    hint: () => "Only a manager can do this; belt status shows which machines are managers.",
  },
  {
    pattern: /is not down and can't be removed/i,
    code: "engine.refused",
    hint: () => "The node must leave the swarm first, and be listed as down.",
  },
  {
    pattern: /live-restore/i,
    code: "engine.unfit",
    hint: (machine) => `Swarm mode does not work with live-restore. Remove it from daemon.json on ${machine}.`,
  },
  {
    pattern: /nftables/i,
    code: "engine.unfit",
    hint: (machine) => `Set "firewall-backend": "iptables" in daemon.json on ${machine} and restart the engine.`,
  },
  {
    pattern: /client version \S+ is too (new|old)/i,
    code: "engine.unfit",
    hint: () => "This engine and this beltkit have no API version in common. Upgrade the older of the two.",
  },
  {
    pattern: /address already in use/i,
    code: "engine.refused",
    hint: (machine) => `Another program uses the swarm's port: belt ssh ${machine} --sudo -- ss -tlnp`,
  },
];

/** An engine does not repeat a token it received; if one ever does, the token must not be passed on. */
function withoutTokens(message: string): string {
  return message.replaceAll(/SWMTKN-\S+/g, "[secret]");
}
