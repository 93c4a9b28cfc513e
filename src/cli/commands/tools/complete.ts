import type { CliCommand } from "../../command.ts";
import { candidates } from "../../completion/candidates.ts";
import { printText } from "../../output.ts";

/** Called by the completion scripts: prints one candidate per line. It only reads files, connects to nothing and never fails. */
export const complete: CliCommand = {
  usage: "[-- CMD...]",
  examples: [["belt __complete -- ssh no", "What can follow"]],
  json: "none",
  rest: "after-dashes",
  run: async (call, context) => {
    try {
      const words = await candidates(context, call.rest ?? [""]);
      printText(context, words.map((word) => `${word}\n`).join(""));
    } catch {
      // The shell would show errors in the middle of the typed line: offering nothing is better.
    }
  },
};
