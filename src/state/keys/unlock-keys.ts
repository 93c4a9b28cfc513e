import path from "node:path";
import { Mutex } from "../../util/async/concurrency.ts";
import { isReadOnly } from "../../util/read-only.ts";
import { Secret } from "../../util/secret.ts";
import type { ClusterFolder } from "../home/home.ts";
import type { Vault } from "./vault.ts";

const mostFormer = 9;

/**
 * What a locked manager is unlocked with after a restart: the swarm's unlock key, and some before it, since a manager that was off
 * while the key was replaced needs the one of that time.
 */
export class UnlockKeys {
  readonly #file: string;
  readonly #vault: Vault;
  readonly #writing = new Mutex();

  constructor({ keys }: Pick<ClusterFolder, "keys">, vault: Vault) {
    this.#file = path.join(keys, "unlock-key");
    this.#vault = vault;
  }

  /** The newest first; empty if the swarm never had one. */
  async read(): Promise<readonly Secret[]> {
    const text = (await this.#vault.read(this.#file)) ?? "";
    return text.split("\n").flatMap((line) => (line === "" ? [] : [new Secret(line)]));
  }

  /** Remembers the swarm's present key. */
  async keep(key: Secret): Promise<void> {
    await this.#writing.run(async () => {
      const known = (await this.read()).map((one) => one.reveal());
      if (known[0] === key.reveal() || isReadOnly()) return;
      await this.#vault.write(this.#file, [key.reveal(), ...known.slice(0, mostFormer), ""].join("\n"));
    });
  }
}
