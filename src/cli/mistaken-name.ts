import { BeltError } from "../util/errors.ts";
import { quoteArgument } from "../util/process/shell.ts";
import type { Call } from "./command.ts";
import type { CliContext } from "./context.ts";
import { clusterName, quiet } from "./open-cluster.ts";

type Kind = "machine" | "service" | "stack";

/** The command that was meant, for each kind of name that a command does not take. `NAME` is the name, `ARGS` all arguments. */
type Meant = Partial<Record<Kind, string>>;

const showTasks = { service: "belt ps NAME", stack: "belt ps NAME" };

const meant: Readonly<Record<string, Meant>> = {
  ssh: { ...showTasks, service: "belt exec ARGS" },
  scp: { ...showTasks, service: "belt cp ARGS" },
  console: { service: "belt logs NAME", stack: "belt logs NAME" },
  inspect: { service: "belt docker service inspect NAME", stack: "belt stack ls NAME" },
  rm: { service: "belt docker service rm NAME", stack: "belt stack rm NAME" },
  restart: { ...showTasks, service: "belt service restart ARGS" },
  stop: { ...showTasks, service: "belt service scale NAME=0" },
  start: { ...showTasks, service: "belt service scale NAME=1" },
  scale: { ...showTasks, service: "belt service scale ARGS" },
  exec: { machine: "belt ssh ARGS" },
  run: { machine: "belt ssh ARGS" },
  cp: { machine: "belt scp ARGS" },
  logs: { machine: "belt ssh NAME --sudo -- journalctl -u docker" },
  ps: { machine: "belt --host NAME docker ps" },
  stats: { machine: "belt --host NAME docker stats --no-stream" },
  rebalance: { machine: "belt evacuate NAME", stack: "belt ps NAME" },
  rollback: { machine: "belt rollout undo", stack: "belt stack rollback NAME" },
  "service restart": { machine: "belt restart ARGS", stack: "belt ps NAME" },
  "service scale": { stack: "belt ps NAME" },
  "stack rollback": { machine: "belt rollout undo", service: "belt rollback NAME" },
  "stack rm": { machine: "belt rm NAME", service: "belt docker service rm NAME" },
  "stack ls": { machine: "belt inspect NAME", service: "belt ps NAME" },
};

/** How long the swarm may take to say which services it has: the first error is good enough without it. */
const lookUpMs = 5000;

/** A command that has failed, as it was typed. */
export interface Failed {
  readonly name: string;
  readonly call: Call;
  readonly takesMachines: boolean;
  readonly error: BeltError;
}

/** The same error with the command that was meant, if it is about a service's name in place of a machine's, or the reverse. */
export async function withCommandMeant(
  context: CliContext,
  { name: command, call, takesMachines, error }: Failed,
): Promise<BeltError> {
  const ways: Meant | undefined = meant[command] ?? (takesMachines ? showTasks : undefined);
  // `web.2`, `web=3` and `web:/srv` all name web.
  const names = call.args.map((arg) => /^[\w-]*/.exec(arg)?.[0] ?? "");
  const name = names.find((one) => error.message.split(/[^\w-]+/).includes(one) && one !== "");
  if (!ways || name === undefined) return error;
  const kind = await kindOf(context, name).catch(() => undefined);
  // A name of the right kind means that the error is about something else.
  if (kind === undefined || !ways[kind]) return error;
  const args = [...call.args, ...(call.rest ? ["--", ...call.rest] : [])].map(quoteArgument).join(" ");
  const line = ways[kind].replace(/NAME|ARGS/, (word) => (word === "NAME" ? name : args));
  return new BeltError(error.code, error.message, {
    hint: `${name} is a ${kind}. Did you mean: ${line}`,
    cause: error,
  });
}

async function kindOf(context: CliContext, name: string): Promise<Kind | undefined> {
  const { library, io } = context;
  const own = await clusterName(context);
  if ((await library.knownNames(own)).machines.includes(name)) return "machine";
  await using cluster = await library.open(own, quiet);
  if (await cluster.keys.isLocked()) return undefined; // a hint is not worth a passphrase
  const { withDeadline } = await import("../util/async/deadline.ts");
  const late = { ms: lookUpMs, what: "no answer", isExact: true };
  const tasks = await withDeadline(late, io.clock, context.signal, (signal) =>
    cluster.tasks.list([name], { all: true }, signal),
  );
  // `tasks.list` has thrown if the name is neither.
  return tasks.length === 0 || tasks.some(({ service }) => service === name) ? "service" : "stack";
}
