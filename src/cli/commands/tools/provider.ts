import type { ListedProvider } from "../../../api/providers.ts";
import { BeltError } from "../../../util/errors.ts";
import { firstArgument } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { resolveTargetAt } from "../../open-cluster.ts";
import { printJson, printTable, printText, say } from "../../output.ts";
import { pluginLocation } from "../../prompts/trust.ts";

/** Lists the providers that a cluster file can name, including third-party ones. */
export const providerLs: CliCommand = {
  usage: "[file]",
  details:
    "Lists the built-in providers, the packages beltkit-provider-NAME in the nearest node_modules, and those that the cluster file names under providers. Third-party code runs only after you trust it in its current state; until then its title is unknown.",
  examples: [
    ["belt provider ls", "For ./cluster.yml, or this folder"],
    ["belt provider ls shop/cluster.yml", "For another file"],
    ["belt provider ls --trust-provider incus", "Trust the package beltkit-provider-incus"],
  ],
  json: "document",
  run: async (call, context) => {
    const { target } = await resolveTargetAt(context, call.args[0], true);
    const providers = await context.library.listProviders(target);
    if (context.globals.json) printJson(context, { providers: providers.map(document) });
    else printRows(context, providers);
  },
};

function document({ name, title, kind, path: where, version, standing, problem }: ListedProvider) {
  return {
    name,
    title: title ?? null,
    kind,
    path: where ?? null,
    packageVersion: version ?? null,
    trust: standing,
    problem: problem ?? null,
  };
}

function printRows(context: CliContext, providers: readonly ListedProvider[]): void {
  const rows = providers.map((one) => [
    one.name,
    one.path === undefined ? one.kind : pluginLocation(context, one.path, one.version),
    trustText(one),
    one.title ?? "-",
  ]);
  printTable(context, ["PROVIDER", "FROM", "TRUSTED", "MAKES"], rows);
  for (const { name, problem } of providers) if (problem !== undefined) say(context, `${name}: ${problem}`);
}

function trustText({ kind, standing }: ListedProvider): string {
  if (kind === "built-in") return "-";
  return { trusted: "yes", new: "no", changed: "changed" }[standing];
}

/** Prints the permissions that a provider's credentials need, in the terms of the provider's own console. */
export const policy: CliCommand = {
  usage: "<provider>",
  examples: [["belt policy digitalocean", "The scopes to select when you create a token for belt"]],
  json: "document",
  completes: "providers",
  run: async (call, context) => {
    const provider = firstArgument(call);
    const text = await context.library.policy(provider);
    if (text === undefined)
      throw new BeltError("usage.invalid", `the provider ${provider} takes no credentials`, {
        hint: "No permissions are needed.",
      });
    if (context.globals.json) printJson(context, { provider, policy: text });
    else printText(context, text);
  },
};
