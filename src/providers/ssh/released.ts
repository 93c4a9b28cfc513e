import { mapBounded } from "../../util/async/concurrency.ts";
import { hostAnswerMs } from "../hosts.ts";
import type { Machine, ProviderCluster } from "../provider.ts";
import { markerFile, releasedFile } from "./marker.ts";

/** How many ids a host keeps, and how many hosts are told at a time. */
const [mostIds, parallel] = [1000, 16];

/**
 * The ids of released hosts, which the remaining hosts keep. A released host lets nobody in, so other copies of the cluster could
 * not tell it from one that has failed.
 */
export class Releases {
  readonly #ids = new Set<string>();
  /** The hosts that answered in the last list. */
  #witnesses: readonly Machine[] = [];
  readonly #leaving = new Set<string>();
  #telling: Promise<unknown> = Promise.resolve();

  has(id: string): boolean {
    return this.#ids.has(id);
  }

  /** Takes the ids that a host keeps. */
  learn(ids: readonly string[]): void {
    for (const id of ids.slice(-mostIds)) if (/^ssh-[0-9a-f]{1,32}$/.test(id)) this.#ids.add(id);
  }

  noteList(machines: readonly Machine[]): void {
    this.#witnesses = machines.filter(({ state, given }) => state.kind === "running" && given?.taken);
  }

  /** Resolves once nothing more is written to these hosts. */
  async exclude(machines: readonly Machine[]): Promise<void> {
    for (const { id } of machines) this.#leaving.add(id);
    await this.#telling;
  }

  /** Adds these hosts to the list, and gives all of it to each host that answers: it then outlasts any of them. */
  async tell(released: readonly Machine[], cluster: ProviderCluster, signal: AbortSignal): Promise<void> {
    if (released.length === 0) return;
    this.learn(released.map(({ id }) => id));
    const argv = ["sh", "-c", script, "sh", ...[...this.#ids].slice(-mostIds)];
    const write = async (machine: Machine) =>
      await (await cluster.connect(machine, signal)).exec(argv, { signal, sudo: true, deadlineMs: hostAnswerMs });
    const staying = this.#witnesses.filter(({ id }) => !this.#leaving.has(id));
    this.#telling = this.#telling.then(() => mapBounded(staying, parallel, write));
    await this.#telling;
  }
}

const script = `umask 022; [ ! -e ${markerFile} ] || echo "$*" >${releasedFile}`;
