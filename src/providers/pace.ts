/** Limits on how beltkit calls a provider: polling interval, batch size and parallelism. */
export interface Pace {
  /** The interval between calls of `list` while machines boot. */
  readonly pollMs: number;
  /** The best number of machines for one `create`: the size of its bulk call, or 1 if machines are created one by one anyway. */
  readonly batch: number;
  /** How many `create` calls may run in parallel. */
  readonly parallel: number;
  /**
   * For providers where a repeated call creates a second machine: how long an interrupted `create` call may still take effect,
   * and its machines may still be missing from lists. beltkit waits this long before it requests the same name again.
   */
  readonly settleMs?: number;
  /** How long after `power.restart` has resolved the provider may still wait before it resets a frozen machine. */
  readonly resetAfterMs?: number;
}
