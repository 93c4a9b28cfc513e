/** Has a member only while beltkit's own source is checked. For programs that use the package, all names are plain strings. */
// biome-ignore lint/suspicious/noEmptyInterface: release/distinct-names.d.ts adds to it
export interface NameChecks {}

/** A string that is not taken for a name of another kind. */
type Name<Kind> = "distinct" extends keyof NameChecks ? string & { readonly nameKind?: Kind } : string;

/** What belt's commands, its files and its output call a machine. */
export type MachineName = Name<"machine">;

/** What a machine calls itself, and so what Docker calls its node. */
export type HostName = Name<"host">;

/** The id of a node in its swarm. */
export type NodeId = Name<"node">;
