import { belt, type Command } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";

/** The command that runs a command as root on these machines, for a finding's fix. */
export function onMachines(names: readonly string[], ...argv: readonly string[]): Command {
  return belt("ssh", compressNames(names), "--sudo", "--", ...argv);
}
