import { BeltError } from "../../../util/errors.ts";
import { firstArgument } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import { completionScripts, completionShells } from "../../completion/scripts.ts";
import { printText } from "../../output.ts";

/** Prints a shell's completion script. */
export const completion: CliCommand = {
  usage: "<shell>",
  details:
    "For bash, zsh and fish: commands, options, and the names of machines, clusters and templates. In zsh it also turns off globbing for belt, so that ranges need no quotes.",
  examples: [
    ["source <(belt completion bash)", "In ~/.bashrc"],
    ["source <(belt completion zsh)", "In ~/.zshrc, after compinit"],
    ["belt completion fish | source", "In ~/.config/fish/config.fish"],
  ],
  json: "none",
  completes: "shells",
  run: async (call, context) => {
    const arg = firstArgument(call);
    const shell = completionShells.find((name) => name === arg);
    if (!shell) {
      throw new BeltError("usage.invalid", `there is no completion for "${arg}"`, {
        hint: `Supported shells: ${completionShells.join(", ")}`,
      });
    }
    printText(context, completionScripts[shell]);
  },
};
