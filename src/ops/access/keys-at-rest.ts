import type { ClusterContext } from "../../core/context.ts";
import { sshKeyFile } from "../../state/keys/keys.ts";
import { BeltError } from "../../util/errors.ts";
import { readPrivateFile } from "../../util/fs/files.ts";
import type { Secret } from "../../util/secret.ts";

/** The cluster's private keys on this disk: in files that only their owner can read, optionally encrypted. */
export interface KeysAtRest {
  /** Whether they are encrypted with a passphrase. */
  isLocked(): Promise<boolean>;
  /** @throws BeltError `usage.no-cluster` if there are none, `state.locked` if they are encrypted with another passphrase. */
  encrypt(passphrase: Secret): Promise<void>;
  /** @throws BeltError `state.locked` */
  decrypt(): Promise<void>;
  /** A value for BELT_KEYS that unlocks the keys without the passphrase. @throws BeltError `state.locked` */
  identity(): Promise<Secret>;
}

/** The keys of an open cluster. Changing them takes the cluster's lock. */
export function keysAtRest({ vault, folder, journal, spec, lock }: ClusterContext): KeysAtRest {
  const alone = async (command: string, work: () => Promise<void>): Promise<void> => {
    await using _lock = await lock.place.take({ command, after: journal.state.fence });
    await work();
  };
  return {
    isLocked: () => vault.isLocked(),
    identity: async () => {
      await vault.read(sshKeyFile(folder)); // proves that it is the right one
      return await vault.identity();
    },
    decrypt: () => alone("belt keys decrypt", () => vault.decrypt()),
    encrypt: async (passphrase) => {
      if ((await readPrivateFile(sshKeyFile(folder))) === undefined)
        throw new BeltError("usage.no-cluster", `${spec.name} has no keys yet`, { hint: "Create them: belt up" });
      await alone("belt keys encrypt", () => vault.encrypt(passphrase));
    },
  };
}
