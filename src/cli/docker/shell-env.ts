import { quoteArgument } from "../../util/process/shell.ts";

/** The shells that `belt env` writes for. */
export const shells = ["sh", "csh", "fish", "powershell"] as const;
export type Shell = (typeof shells)[number];

/** One variable to set, or to unset if it has no value. */
export interface Variable {
  readonly name: string;
  readonly value: string | undefined;
}

/** Lines that set or unset variables in a shell, and a comment that says how to apply them. */
export function shellLines(shell: Shell, variables: readonly Variable[], command: string): string {
  const lines = variables.map(({ name, value }) =>
    value === undefined ? unset[shell](name) : set[shell](name, value),
  );
  return [...lines, ...remark[shell]("To apply this, run:", evaluate[shell](command)), ""].join("\n");
}

/** The option that selects the shell to write for. */
export const shellOption = {
  flags: "--shell <shell>",
  summary: "The shell to write for (default: from SHELL)",
  choices: shells,
};

/** The shell to write for: the requested one, else the user's likely shell, from SHELL. */
export function shellOf(asked: string | undefined, env: Readonly<Record<string, string | undefined>>): Shell {
  return shells.find((shell) => shell === asked) ?? likelyShell(env);
}

function likelyShell(env: Readonly<Record<string, string | undefined>>): Shell {
  if (env["SHELL"]?.endsWith("/fish")) return "fish";
  if (env["SHELL"]?.endsWith("csh")) return "csh";
  return env["SHELL"] === undefined && env["PSModulePath"] !== undefined ? "powershell" : "sh";
}

const set: Readonly<Record<Shell, (name: string, value: string) => string>> = {
  sh: (name, value) => `export ${name}=${quoteArgument(value)}`,
  csh: (name, value) => `setenv ${name} ${cshArgument(value)};`,
  fish: (name, value) => `set -gx ${name} ${fishArgument(value)};`,
  powershell: (name, value) => `$Env:${name} = '${value.replaceAll("'", "''")}'`,
};

const unset: Readonly<Record<Shell, (name: string) => string>> = {
  sh: (name) => `unset ${name}`,
  csh: (name) => `unsetenv ${name};`,
  fish: (name) => `set -e ${name};`,
  powershell: (name) => `Remove-Item -ErrorAction SilentlyContinue Env:${name}`,
};

const comment = (...lines: readonly string[]): readonly string[] => lines.map((line) => `# ${line}`);

const remark: Readonly<Record<Shell, typeof comment>> = {
  sh: comment,
  csh: (...lines) => lines.map((line) => `: ${cshArgument(line)};`), // eval has no comments
  fish: comment,
  powershell: comment,
};

/** How to apply a command's output in a shell. */
export const evaluate: Readonly<Record<Shell, (command: string) => string>> = {
  sh: (command) => `eval "$(${command})"`,
  csh: (command) => `eval "\`${command} --shell csh\`"`,
  fish: (command) => `${command} --shell fish | source`,
  powershell: (command) => `${command} --shell powershell | Out-String | Invoke-Expression`,
};

/** In csh's single quotes, history is still expanded. */
function cshArgument(value: string): string {
  return `'${value.replaceAll("'", "'\\''").replaceAll("!", "\\!")}'`;
}

/** In fish's single quotes only the quote and the backslash are special. */
function fishArgument(value: string): string {
  return `'${value.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
}
