import { generateKeyPair } from "../../ssh/keys.ts";
import { saysCredential } from "../../util/credentials.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import type { Problem, ProviderContext } from "../provider.ts";
import { buildUserData, type UserDataLimit, type UserDataParts } from "./user-data.ts";

/** Refuses user data that contains a secret. @throws BeltError `usage.invalid`, naming the variable. */
export function refuseSecrets(
  userData: string | undefined,
  env: ProviderContext["env"],
  { option, machines }: UserDataLimit,
): void {
  const secret = userData === undefined ? undefined : secretIn(userData, env);
  if (secret === undefined) return;
  throw new BeltError("usage.invalid", `${option} contains ${secret}`, {
    hint: `Anyone who can reach the metadata service of ${machines} can read their user data. Pass secrets with docker secret create, or with: belt scp FILE NAME:/root/`,
  });
}

/** Problems with the user data of these options, found before anything is created. */
export function userDataProblems(
  parts: Omit<UserDataParts, "hostKey">,
  env: ProviderContext["env"],
): readonly Problem[] {
  try {
    refuseSecrets(parts.own, env, parts.limit);
    buildUserData({ ...parts, hostKey: generateKeyPair("check") });
    return [];
  } catch (error) {
    if (isBeltError(error)) return [{ message: error.message, hint: error.hint ?? "" }];
    throw error;
  }
}

/** Shorter values such as `1`, `true` or `prod` are not secrets, and occur everywhere. */
const leastLength = 8;

/**
 * The first secret in a text, to end the sentence "… contains": a private key, or the value of an environment variable whose name
 * marks it as a credential.
 */
export function secretIn(text: string, env: ProviderContext["env"]): string | undefined {
  if (/-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(text)) return "a private key";
  const found = Object.entries(env).find(
    ([name, value = ""]) => saysCredential(name) && value.trim().length >= leastLength && text.includes(value.trim()),
  );
  return found ? `the value of ${found[0]}` : undefined;
}
