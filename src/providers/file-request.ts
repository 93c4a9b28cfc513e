/** What a cluster file asks of one provider. */
export interface FileWish {
  /** Every size that the file gives for its machines, once each. */
  readonly sizes: readonly string[];
  readonly machineCount: number;
  /** The provider's block of the cluster file, parsed. */
  readonly options: unknown;
}

/** An error in a {@link FileWish}: the size or option that is invalid, and why. */
export type FileFault =
  { readonly size: string; readonly message: string } | { readonly option: string; readonly message: string };
