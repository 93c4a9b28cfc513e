/** One deploy or rollback that the swarm remembers. */
export interface StackRevision {
  readonly number: number;
  /** `unfinished` while its command runs, and after that was interrupted. */
  readonly state: "unfinished" | "good" | "failed";
  /** `USER on HOST`; empty for what ran before a deploy without beltkit having put it there. */
  readonly by: string;
  readonly at: string;
  /** For a rollback, the revision that it returned to. */
  readonly restores?: number | undefined;
  /** The images that differ from the revision before; `null` where the service did not exist. Absent if that is not known. */
  readonly changes?: readonly ImageChange[];
  /** The image of each service, written as in {@link ImageChange}. Absent if the revision cannot be read. */
  readonly images?: readonly { readonly service: string; readonly image: string }[];
}

/** A service's image in two revisions. A pinned image ends with `@sha256:DIGEST`, and one that `push` sent with `@pushed:HASH`. */
export interface ImageChange {
  readonly service: string;
  readonly from: string | null;
  readonly to: string | null;
}
