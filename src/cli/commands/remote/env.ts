import { quoteCommand } from "../../../util/process/shell.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { shellLines, shellOf, shellOption } from "../../docker/shell-env.ts";
import { tlsEndpoint } from "../../docker/tls-endpoint.ts";
import { openCluster } from "../../open-cluster.ts";
import { printText } from "../../output.ts";

const names = ["DOCKER_HOST", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH"] as const;

/** Prints the variables that let the plain docker command talk to a machine's engine over mutual TLS. */
export const env: CliCommand = {
  usage: "[name]",
  details:
    "Without a name: the active node. The engine must be reachable at port 2376: at the machine's private address, or at its public one with engine.api: operators.",
  options: [shellOption, { flags: "--unset", summary: "Unset the variables" }],
  examples: [
    ['eval "$(belt env mg0)"', "docker talks to mg0 from now on"],
    ["belt env mg0 --shell fish | source", "The same in fish"],
    ['eval "$(belt env --unset)"', "docker talks to its own default again"],
  ],
  json: "none",
  completes: "machines",
  run: async (call, context) => {
    const shell = shellOf(call.text("--shell"), context.io.env);
    const command = quoteCommand(["belt", "env", ...call.words, ...(call.flag("--unset") ? ["--unset"] : [])]);
    const values = call.flag("--unset") ? [] : await valuesFor(context, call.words[0]);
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
