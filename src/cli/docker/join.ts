import type { Cluster } from "../../api/types.ts";
import type { MachineView } from "../../core/observe/observed.ts";
import type { Engine, JoinRequest } from "../../swarm/engine.ts";
import { hostAndPort, managementPort } from "../../swarm/ports.ts";
import { waitFor } from "../../util/async/wait.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { pickMachines } from "../arguments/values.ts";
import type { CliContext } from "../context.ts";
import { exitCodeOf, exitCodes } from "../exit-code.ts";
import { renderError } from "../render/error.ts";
import { prefixLines, widest } from "../render/machine-output.ts";
import type { TypedJoin } from "./arguments.ts";

/** How long to watch a join that the engine continues in the background, in milliseconds. */
const watchMs = 120_000;
const watchPauseMs = 500;

/** Joins machines to a swarm with the typed token, one at a time as they may be managers. Resolves with the highest exit code. */
export async function joinThroughApi(
  context: CliContext,
  cluster: Cluster,
  { names, join }: { readonly names: readonly string[]; readonly join: TypedJoin },
): Promise<number> {
  const { machines } = await cluster.observe({ swarm: false }, context.signal);
  const width = widest(names);
  let worst: number = exitCodes.done;
  for (const view of pickMachines(cluster.name, machines, names)) {
    const prefix = (text: string): string =>
      names.length > 1 ? prefixLines(view.name, text.trimEnd().split("\n"), width) : text;
    try {
      const engine = await cluster.machines.engine(view.name, context.signal);
      const role = await joinOne(context, engine, requestFor(cluster, view, join));
      context.io.stdout.write(prefix(`This node joined a swarm as a ${role}.\n`));
    } catch (error) {
      context.signal.throwIfAborted();
      context.io.stderr.write(
        prefix(renderError(error, { paint: context.paint.stderr, debug: context.globals.debug })),
      );
      worst = Math.max(worst, exitCodeOf(error));
    }
  }
  return worst;
}

/** Sets every address: by default, the engine uses the first interface that it finds. */
function requestFor(cluster: Cluster, { name, machine }: MachineView, join: TypedJoin): JoinRequest {
  const isPublic = cluster.spec.swarm.advertise === "public";
  const own = isPublic
    ? (machine?.publicAddress ?? machine?.privateAddress)
    : (machine?.privateAddress ?? machine?.publicAddress);
  if (own === undefined)
    throw new BeltError("machine.missing", `${name} has no address`, { hint: `belt start ${name}` });
  return {
    advertiseAddress: join.advertiseAddress ?? own,
    dataPathAddress: join.dataPathAddress ?? own,
    listenAddress: join.listenAddress ?? hostAndPort(own, managementPort),
    managers: [join.manager],
    token: join.token,
  };
}

async function joinOne(context: CliContext, engine: Engine, request: JoinRequest): Promise<string> {
  try {
    await engine.swarm.join(request, context.signal);
  } catch (error) {
    // After 20 s the engine stops waiting and continues in the background: then only its state shows the result.
    if (!isBeltError(error, "swarm.join") || !error.retryable) throw error;
    await watchUntilActive(context, engine);
  }
  const { swarm } = await engine.info(context.signal);
  return swarm.isManager ? "manager" : "worker";
}

async function watchUntilActive(context: CliContext, engine: Engine): Promise<void> {
  const deadline = {
    ms: watchMs,
    everyMs: watchPauseMs,
    what: `${engine.name} did not join`,
    code: "swarm.join",
    hint: `belt ssh ${engine.name} --sudo -- journalctl -u docker`,
  } as const;
  await waitFor(context.io, deadline, context.signal, async (signal) => {
    const { swarm } = await engine.info(signal);

    if (swarm.state === "error" || swarm.state === "inactive") {
      throw new BeltError("swarm.join", `${engine.name} did not join: ${swarm.error || swarm.state}`, {
        hint: "Check the manager's address and the token.",
      });
    }
    return swarm.state === "active";
  });
}
