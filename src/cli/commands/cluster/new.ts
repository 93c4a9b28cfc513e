import { BeltError } from "../../../util/errors.ts";
import { nearest } from "../../../util/text/nearest.ts";
import type { CliCommand } from "../../command.ts";
import { printText, say } from "../../output.ts";
import { firstWord, parseSettings } from "../../render/plurals.ts";

/** Creates a cluster without machines and selects it. */
export const clusterNew: CliCommand = {
  usage: "<name>",
  options: [
    { flags: "--driver <provider>", summary: "The provider of its machines (default: local)" },
    {
      flags: "--define <key=value>",
      summary: "A setting of its file, as for belt cluster update (repeatable)",
      repeatable: true,
    },
  ],
  examples: [
    ["belt cluster new --driver local swarm2k", "An empty cluster; later commands act on it"],
    ["belt cluster new --driver digitalocean --define region=sgp1 swarm2k", "On DigitalOcean, in Singapore"],
  ],
  json: "none",
  changes: () => true,
  run: async (call, context) => {
    const provider = call.text("--driver") ?? "local";
    const providers = await context.library.providers();
    if (!providers.includes(provider)) throw noProvider(provider, providers);
    const name = firstWord(call);
    const settings = parseSettings(call.list("--define"), "--define");
    const { file, notes } = await context.library.newCluster({ name, provider, settings });
    for (const note of notes) say(context, note);
    printText(
      context,
      `Cluster ${name} on ${provider} is in use; its file is ${file}.\nNext: belt create 512mb 'node[1:3]'\n`,
    );
  },
};

function noProvider(provider: string, known: readonly string[]): BeltError {
  const near = nearest(provider, known);
  return new BeltError("usage.invalid", `there is no provider "${provider}"`, {
    hint: near ? `Did you mean ${near}?` : `Providers: ${known.join(", ")}`,
  });
}
