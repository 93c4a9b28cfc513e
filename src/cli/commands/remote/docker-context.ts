import { BeltError } from "../../../util/errors.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { contextArguments, runDockerContext } from "../../docker/context.ts";
import { tlsEndpoint } from "../../docker/tls-endpoint.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster } from "../../open-cluster.ts";
import { say } from "../../output.ts";

/** Whether docker has a context with this name. */
export async function hasDockerContext(context: CliContext, name: string): Promise<boolean> {
  return (await runDockerContext(context, ["inspect", name])) === exitCodes.done;
}

/** Creates a docker context for the cluster. */
export const dockerContext: CliCommand = {
  usage: "[name]",
  details:
    "Creates or updates a docker context with the cluster's name. docker --context NAME and docker context use NAME then talk to the active node, or to the machine you name, over mutual TLS. If that manager no longer answers, belt status and every command that changes the cluster point the context at another one. The certificates are copied into docker's own store.",
  options: [{ flags: "--remove", summary: "Remove the context" }],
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
        hint: "Install docker's client, or use belt docker, which works without one.",
      });

    await using cluster = await openCluster(context);
    const isThere = await hasDockerContext(context, cluster.name);
    if (call.flag("--remove")) {
      const code = isThere ? await runDockerContext(context, ["rm", "--force", cluster.name]) : exitCodes.done;
      say(
        context,
        isThere ? `Removed the docker context ${cluster.name}.` : `There is no docker context ${cluster.name}.`,
      );
      return code;
    }
    const endpoint = await tlsEndpoint(context, cluster, call.words[0]);
    const { name } = endpoint;
    const args = [isThere ? "update" : "create", ...contextArguments(cluster.name, endpoint)];
    const code = await runDockerContext(context, args, (chunk) => void io.stderr.write(chunk));
    if (code === exitCodes.done) say(context, `docker --context ${cluster.name} talks to ${name}.`);
    return code;
  },
};
