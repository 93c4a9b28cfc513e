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

/** Prints the permissions that the credentials of a provider or a DNS service need, in the terms of its own console. */
export const policy: CliCommand = {
  usage: "<provider>",
  details:
    "A cloud's permissions cover its machines and its balancer. Its DNS needs others, which --dns prints: only clusters that keep records there need them.",
  options: [{ flags: "--dns", summary: "Print the permissions for the provider's DNS instead" }],
  examples: [
    ["belt policy digitalocean", "The scopes to select when you create a token for belt"],
    ["belt policy aws --dns", "A second policy, for records in Route 53"],
    ["belt policy cloudflare", "The permissions of a DNS service"],
  ],
  json: "document",
  completes: "providers",
  run: async (call, context) => {
    const provider = firstArgument(call);
    const isDns = call.flag("--dns");
    const [own, dns] = await Promise.all([
      isDns ? undefined : context.library.policy(provider),
      context.library.policy(provider, { dns: true }),
    ]);
    const text = own ?? dns;
    if (text === undefined)
      throw new BeltError(
        "usage.invalid",
        `the provider ${provider} ${isDns ? "has no DNS that takes credentials" : "takes no credentials"}`,
        {
          reason: "unsupported",
          hint: isDns
            ? "Name the service in dns.provider, such as: belt policy cloudflare"
            : "No permissions are needed.",
        },
      );
    const more = dns !== undefined && dns !== text;
    if (context.globals.json) return printJson(context, { provider, policy: text, ...(more && { dns }) });
    printText(context, text);
    if (more) say(context, `DNS records at ${provider} need further permissions: belt policy ${provider} --dns`);
  },
};
