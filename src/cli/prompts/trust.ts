import path from "node:path";
import type { ForeignHome } from "../../state/home/foreign.ts";
import type { UntrustedProvider } from "../../state/offered-provider.ts";
import { BeltError } from "../../util/errors.ts";
import type { CliContext } from "../context.ts";
import { say } from "../output.ts";
import { askYesOrNo, canAsk } from "./prompt.ts";

/**
 * Whether a third-party provider's code may run: `--trust-provider` with its name, or an answer at the terminal. `--yes` does
 * not count.
 *
 * @throws BeltError `usage.confirmation-needed`, naming the flag, without a terminal to ask on.
 */
export async function agreedToProvider(context: CliContext, provider: UntrustedProvider): Promise<boolean> {
  const { name } = provider;
  if (context.globals.trust.includes(name)) {
    say(context, `Trusting the provider ${name} as it is now: ${described(context, provider)}`);
    return true;
  }
  if (!canAsk(context)) throw unasked(context, provider);
  say(context, `The provider ${name} ${history(provider)}: ${described(context, provider)}`);
  say(
    context,
    "It is third-party code that runs with your permissions and can read the credentials in your environment.",
  );
  return await askYesOrNo(context, "Run it?");
}

function described(context: CliContext, provider: UntrustedProvider): string {
  return `${pluginLocation(context, provider.path, provider.version)}, sha256 ${provider.sha256.slice(0, 16)}`;
}

function history({ standing }: UntrustedProvider): string {
  return standing === "new" ? "has not run here before" : "has changed since you trusted it";
}

function unasked(context: CliContext, provider: UntrustedProvider): BeltError {
  const message = `the provider ${provider.name} ${history(provider)}, and there is no terminal to ask on: ${described(context, provider)}`;
  return new BeltError("usage.confirmation-needed", message, {
    hint: `Review its code, then run the same command with --trust-provider ${provider.name}`,
  });
}

/**
 * Whether a `.belt` from elsewhere may be used: `--trust-folder`, or an answer at the terminal. `--yes` does not count.
 *
 * @throws BeltError `usage.confirmation-needed`, naming the flag, without a terminal to ask on.
 */
export async function agreedToFolder(context: CliContext, home: ForeignHome): Promise<boolean> {
  if (context.globals.trustFolder) return true;
  const names = home.clusters.length > 0 ? ` (${home.clusters.join(", ")})` : "";
  const origin = home.mayBeEarlier
    ? "does not say where it was created: an earlier release of belt may have made it, or it came with a clone, a copy or an archive"
    : "was not created here: it came with a clone, a copy or an archive";
  const what = `${home.path}${names} ${origin}`;
  if (!canAsk(context))
    throw new BeltError("usage.confirmation-needed", `${what}, and there is no terminal to ask on`, {
      hint: "Check its contents, then run the same command with --trust-folder",
    });
  say(context, `${what}.`);
  say(
    context,
    "It controls which hosts belt connects to, as which user, through which jump hosts, and what it requests from clouds.",
  );
  return await askYesOrNo(context, "Use it?");
}

/** The path of a plug-in, from the working folder if it is below that, and its version. */
export function pluginLocation({ io }: CliContext, file: string, version: string | undefined): string {
  const relative = path.relative(io.cwd, file);
  return `${relative.startsWith("..") ? file : relative}${version === undefined ? "" : ` ${version}`}`;
}
