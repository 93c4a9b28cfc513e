import { BeltError } from "../../../util/errors.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { inspecting } from "../../../util/read-only.ts";
import { dryRun } from "../../arguments/options.ts";
import { exactlyOne, selectNames } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { contextArguments, runDockerContext } from "../../docker/context.ts";
import { shellLines, shellOf, shellOption } from "../../docker/shell-env.ts";
import { tlsEndpoint } from "../../docker/tls-endpoint.ts";
import { endIfDryRun, wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster } from "../../open-cluster.ts";
import { printText, say } from "../../output.ts";

/** Shows or selects the node that `belt docker` and `belt env` talk to. */
export const active: CliCommand = {
  usage: "[name]",
  details: "The default is the leader of the swarm, else the first manager in the file.",
  options: [dryRun],
  examples: [
    ["belt active", "Print the active node"],
    ["belt active mg0", "Select mg0"],
  ],
  json: "none",
  completes: "machines",
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    if (call.args.length > 0) {
      const name = exactlyOne(await selectNames(cluster, call.args, context.signal), "belt active");
      wouldDo(context, `make ${name} the active node`);
      await cluster.nodes.setActive(name);
    }
    printText(context, `${await cluster.nodes.active(context.signal)}\n`);
  },
};

const names = ["DOCKER_HOST", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH"] as const;

/** Prints the variables that let the plain docker command talk to a machine's engine over mutual TLS. */
export const env: CliCommand = {
  usage: "[name]",
  details:
    "Without a name: the active node. The engine must be reachable at port 2376: at the machine's private address, or at its public one with engine.api: operators.",
  options: [shellOption, { flags: "--clear", alias: "--unset", summary: "Print commands that unset the variables" }],
  examples: [
    ['eval "$(belt env mg0)"', "docker talks to mg0 from now on"],
    ["belt env mg0 --shell fish | source", "The same in fish"],
    ['eval "$(belt env --clear)"', "docker talks to its own default again"],
  ],
  json: "none",
  completes: "machines",
  run: async (call, context) => {
    const shell = shellOf(call.text("--shell"), context.io.env);
    const command = quoteCommand(["belt", "env", ...call.args, ...(call.flag("--clear") ? ["--clear"] : [])]);
    const values = call.flag("--clear") ? [] : await valuesFor(context, call.args[0]);
    const variables = names.map((name, index) => ({ name, value: values[index] }));
    printText(context, shellLines(shell, variables, command));
  },
};

/** The values of the variables, in their order. */
async function valuesFor(context: CliContext, machine: string | undefined): Promise<readonly string[]> {
  await using cluster = await openCluster(context);
  const { host, certificates } = await tlsEndpoint(context, cluster, machine);
  return [host, "1", certificates];
}

/** Whether docker has a context with this name. */
export async function hasDockerContext(context: CliContext, name: string): Promise<boolean> {
  return (await inspecting(() => runDockerContext(context, ["inspect", name]))) === exitCodes.done;
}

/** Creates a docker context for the cluster. */
export const dockerContext: CliCommand = {
  usage: "[name]",
  details:
    "Creates or updates a docker context with the cluster's name. docker --context NAME and docker context use NAME then talk to the active node, or to the machine you name, over mutual TLS. If that manager no longer answers, belt status and every command that changes the cluster point the context at another one. The certificates are copied into docker's own store.",
  options: [dryRun, { flags: "--remove", summary: "Remove the context" }],
  examples: [
    ["belt context && docker --context shop node ls", "For the active node of the cluster shop"],
    ["belt context mg2", "For another manager"],
    ["belt context --remove", "Before you take the cluster down"],
  ],
  json: "none",
  completes: "machines",
  run: async (call, context) => {
    const { io } = context;
    if ((await io.host.findProgram("docker")) === undefined)
      throw new BeltError("usage.invalid", "there is no docker command on this host", {
        reason: "missing-program",
        hint: "Install docker's client, or use belt docker, which works without one.",
      });

    await using cluster = await openCluster(context);
    const isThere = await hasDockerContext(context, cluster.name);
    const action = call.flag("--remove") ? "remove" : isThere ? "update" : "create";
    wouldDo(context, `${action} the docker context ${cluster.name}`);
    if (action === "remove") {
      const code = isThere ? await runDockerContext(context, ["rm", "--force", cluster.name]) : exitCodes.done;
      endIfDryRun(context);
      say(
        context,
        isThere ? `Removed the docker context ${cluster.name}.` : `There is no docker context ${cluster.name}.`,
      );
      return code;
    }
    const endpoint = await tlsEndpoint(context, cluster, call.args[0]);
    const { name } = endpoint;
    const args = [action, ...contextArguments(cluster.name, endpoint)];
    const code = await runDockerContext(context, args, (chunk) => void io.stderr.write(chunk));
    if (code === exitCodes.done) say(context, `docker --context ${cluster.name} talks to ${name}.`);
    return code;
  },
};
