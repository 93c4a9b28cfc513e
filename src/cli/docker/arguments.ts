import { parseArgs } from "node:util";
import { BeltError } from "../../util/errors.ts";
import { Secret } from "../../util/secret.ts";

/** A `docker swarm join` as it was typed. */
export interface TypedJoin {
  readonly token: Secret;
  /** The manager to join at, `host:port`; the port is 2377 unless given. */
  readonly manager: string;
  readonly advertiseAddress: string | undefined;
  readonly dataPathAddress: string | undefined;
  readonly listenAddress: string | undefined;
}

/** Options of the docker command itself that take a value in the next argument (`docker --help`). */
const globalsWithValue = [
  "--config",
  "-c",
  "--context",
  "-H",
  "--host",
  "-l",
  "--log-level",
  "--tlscacert",
  "--tlscert",
  "--tlskey",
];
/** Options of `docker swarm join` (`docker swarm join --help`). */
const joinOptions = ["token", "advertise-addr", "data-path-addr", "listen-addr", "availability"];

/**
 * Recognizes `swarm join --token T ADDRESS` among docker's arguments, because the token must not appear in any process's
 * arguments. Anything else, including `swarm join --help`, is left to docker: `undefined`.
 *
 * @throws BeltError `usage.invalid` for a join that cannot be parsed, or that goes to another engine.
 */
export function findSwarmJoin(args: readonly string[]): TypedJoin | undefined {
  const start = commandStart(args);
  if (args[start] !== "swarm" || args[start + 1] !== "join") return undefined;
  const rest = args.slice(start + 2);
  if (rest.includes("--help") || rest.includes("-h")) return undefined;
  const options = Object.fromEntries(joinOptions.map((name) => [name, { type: "string" } as const]));
  const { tokens, positionals: operands } = parseArgs({ args: rest, options, strict: false, tokens: true });
  const typed = tokens.filter((one) => one.kind === "option");
  const unknown = typed.find(({ name }) => !joinOptions.includes(name));
  if (unknown)
    throw new BeltError("usage.invalid", `unknown option ${unknown.rawName} for swarm join`, {
      hint: "belt docker swarm join --help",
    });
  const values = new Map(typed.map(({ rawName, value = "" }) => [rawName, value]));
  const token = values.get("--token");
  if (token === undefined) return undefined;
  if (args.slice(0, start).some((arg) => /^(-H|--host|-c|--context)/.test(arg))) {
    throw new BeltError(
      "usage.invalid",
      "swarm join goes to the machine's own engine, not to another host or context",
      {
        hint: "Name the machine: belt --host NAME docker swarm join ...",
      },
    );
  }
  const availability = values.get("--availability");
  if (availability !== undefined && availability !== "active") {
    throw new BeltError("usage.not-yet", "--availability of swarm join is not available yet", {
      hint: `Join, then: belt docker node update --availability ${availability} HOSTNAME`,
    });
  }
  const [manager] = operands;
  if (manager === undefined || operands.length > 1) {
    throw new BeltError("usage.invalid", "swarm join needs one manager's address", {
      hint: "belt --host NAME docker swarm join --token T IP:2377",
    });
  }
  return {
    token: new Secret(token),
    manager: withPort(manager),
    advertiseAddress: values.get("--advertise-addr"),
    dataPathAddress: values.get("--data-path-addr"),
    listenAddress: values.get("--listen-addr"),
  };
}

function commandStart(args: readonly string[]): number {
  let index = 0;
  while (args[index]?.startsWith("-")) index += globalsWithValue.includes(args[index] ?? "") ? 2 : 1;
  return index;
}

function withPort(address: string): string {
  return /:\d+$/.test(address) && !/^[^[]*:[^\]]*:/.test(address) ? address : `${address}:2377`;
}
