/** Results by key, each loaded once. A load that failed is repeated. */
export class Cache<T> {
  readonly #results = new Map<string, Promise<T>>();

  get(key: string, load: () => Promise<T>): Promise<T> {
    const result = this.#results.getOrInsertComputed(key, () => load());
    result.catch(() => this.#results.delete(key));
    return result;
  }

  delete(key: string): void {
    this.#results.delete(key);
  }
}
