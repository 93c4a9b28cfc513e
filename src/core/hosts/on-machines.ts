import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";

/** The command line that runs a command as root on these machines, for a finding's fix. */
export function onMachines(names: readonly string[], ...argv: readonly string[]): string {
  return quoteCommand(["belt", "ssh", compressNames(names), "--sudo", "--", ...argv]);
}
