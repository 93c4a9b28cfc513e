import { isCredential } from "../../util/credentials.ts";
import { quoteWord } from "../../util/shell.ts";
import type { Path, ScalarTree } from "./tree.ts";

/** A variable in a cluster file, and its value. */
export interface FilledVariable {
  readonly name: string;
  readonly value: string;
  /** Whether the user passed its value, or its name for exactly this key, on the command line. */
  readonly isTyped: boolean;
  readonly env: Readonly<Record<string, string | undefined>>;
}

/**
 * Why a variable must not be filled in at a place of a cluster file; `undefined` if it may. A third-party file can name any
 * variable of the user's environment, so a credential must not get into a key whose value others see: hosts, clouds, name
 * servers, the journal, the terminal. That is every key except {@link sealed} ones, which are only written to a file on the machines.
 * Even there, only variables that the user names are allowed, because the same file decides where the engines send
 * their logs.
 */
export function credentialFault(
  { name, value, isTyped, env }: FilledVariable,
  { scalar, path }: { readonly scalar: ScalarTree; readonly path: Path },
): string | undefined {
  if (!isCredential(name, value, env)) return undefined;
  if (!sealed.test(path.join(".")))
    return `${name} looks like a credential, and others can see this field; if it is not one, write the value itself`;
  if (isTyped) return undefined;
  const key = path.map((step) => String(step).replaceAll(".", "\\.")).join(".");
  const word = `${key}=${scalar.text}`;
  const command = /^[ -~]{1,200}$/.test(word) ? `belt up --set ${quoteWord(word)}` : "belt up --set KEY=…";
  return `${name} looks like a credential, which you must allow explicitly: ${command}`;
}

/** Whether the value of a key is a password, however it looks. */
export function isPassword(path: Path): boolean {
  return /^engine\.registries\.\d+\.password$/.test(path.join("."));
}

/** The keys whose values are only written to a file on the machines. */
const sealed =
  /^(engine\.(daemon\..|proxy\.https?$|registries\.\d+\.password$)|(groups\.[^.]+\.)?host\.(files\.\d+\.content|hooks\.\w+)$)/;
