import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { authorityFile } from "../../../src/core/hosts/steps/paths.ts";
import type { ExecResult, Target } from "../../../src/ssh/connection.ts";
import { keyPairsIn } from "../../../src/ssh/keys.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { readWorld, type WorldMachine } from "./state.ts";
import { changeMachine } from "./swarm-copies.ts";
import { appliedOn } from "./uploads.ts";

const blobOf = (line: string): string | undefined => /AAAA\S+/.exec(line)?.[0];

/** The position of the first offered key that a machine knows. Until a rotation has edited its keys, it lets everyone in. */
export function acceptedKey({ authorizedKeys, checksKeys }: WorldMachine, target: Target): number {
  const offered = [target.privateKey, ...(target.otherKeys ?? [])];
  if (!checksKeys && offered.length === 1) return 0;
  const known = authorizedKeys.map(blobOf);
  const index = offered.findIndex((key) => known.includes(blobOf(keyPairsIn(key.reveal())[0]?.publicKey ?? "")));
  if (index >= 0) return index;
  throw new BeltError("ssh.auth-refused", `${target.name} refused the key`);
}

/** The fields that a script of a rotation reports; `undefined` for other scripts. */
export function keyScript(
  folder: string,
  name: string,
  title: string,
  text: string,
): Readonly<Record<string, string>> | undefined {
  const value = (key: string): string => new RegExp(` ${key}=(?:'([^']*)'|(\\S*))`).exec(text)?.slice(1).join("") ?? "";
  const edit = (change: (keys: readonly string[]) => readonly string[]) => {
    changeMachine(folder, name, ({ authorizedKeys }) => ({ authorizedKeys: change(authorizedKeys), checksKeys: true }));
    return {};
  };
  const host = readWorld(folder).machines[name];
  switch (title) {
    case "add the new SSH key":
      return edit((keys) => [...new Set([...keys, value("line")])]);
    case "remove the old SSH key":
      return edit((keys) =>
        keys.filter(
          (key) =>
            !value("olds")
              .split(" ")
              .includes(blobOf(key) ?? ""),
        ),
      );
    case "end the logins with old keys":
      return {};
    case "read the manager's key":
      return { key: btoa("a key that no unlock key protects") };
    case "read which CA the engine trusts":
      return host && { authority: host.files?.[authorityFile] ?? "", ...appliedOn(host) };
    default:
      return undefined;
  }
}

/** Runs a script for the login user's authorized keys in a real shell; `undefined` for other scripts. */
export function loginScript(
  folder: string,
  name: string,
  argv: readonly string[],
  input: unknown,
): ExecResult | undefined {
  if (typeof input !== "string" || !/^# beltkit: \w+ the authorized keys\n/.test(input)) return undefined;
  const home = mkdtempSync(path.join(tmpdir(), "belt-login-"));
  const file = path.join(home, ".ssh/authorized_keys");
  const before = readWorld(folder).machines[name]?.authorizedKeys.join("\n") ?? "";
  mkdirSync(path.dirname(file));
  writeFileSync(file, before);
  const env = { HOME: home, TZ: "UTC", PATH: "/usr/bin:/bin" };
  const { status, stdout, stderr } = spawnSync("sh", argv.slice(1), { env, input, encoding: "utf8" });
  const after = readFileSync(file, "utf8");
  rmSync(home, { recursive: true });
  if (after !== before) changeMachine(folder, name, () => ({ authorizedKeys: after.trimEnd().split("\n") }));
  return { code: status ?? 1, stdout, stderr };
}
