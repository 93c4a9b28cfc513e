/** What a cluster file asks of one provider. */
export interface FileWish {
  /** Every size that the file gives for its machines, once each. */
  readonly sizes: readonly string[];
  readonly machineCount: number;
  /** The provider's block of the cluster file, parsed. */
  readonly options: unknown;
}

/** What is wrong with the request: one of the sizes, or one of the options by name. */
export type FileFault =
  | { readonly size: string; readonly message: string }
  | { readonly option: string; readonly message: string };
