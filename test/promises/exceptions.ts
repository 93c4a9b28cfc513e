/** Something that a release had and that is deliberately different now. */
export interface Exception {
  /** The line of the comparison that it excuses. */
  readonly change: RegExp;
  readonly reason: string;
}

/** Every deliberate break of the recorded surface. Where two releases contradict each other, the later one counts. */
export const exceptions: readonly Exception[] = [
  {
    change: /^belt up --report = \*$/,
    reason: "It never worked: it ended with usage.not-yet. `belt report` writes the report.",
  },
  {
    change: /\[kind='cluster'\]\.version lost \d+$/,
    reason: "It is the number of the format, and journals are migrated when they are read.",
  },
  {
    change: /(^SwarmSpec|\.spec\.swarm)\.(autolock|certExpiryHours)\b/,
    reason: "Absent means that the swarm keeps its own setting. With a default, `up` would switch autolock off.",
  },
  {
    change: /^Finding\.fix may now be undefined$/,
    reason: "`checkHost` also returns findings with nothing to fix. The kinds of the first release all have one.",
  },
  {
    change: /^ProviderSpec\.pools is now required$/,
    reason: "Plug-ins of the second release read it. Only a test that builds a ProviderSpec by hand has to add it.",
  },
  {
    change: /^(Leniency|Resizing|UpOptions)\.acceptPause may now be undefined$/,
    reason: "Programs write these options, and those of the first release leave it out.",
  },
  {
    change: /^SharedResources\.remove\(\) result may now be void$/,
    reason: "Plug-ins of the first release return nothing, and only beltkit calls it.",
  },
];

/** Steps of a release's scripts, after their exit codes, that all later releases end otherwise. */
export const laterEndings: Readonly<Record<string, string>> = {
  // The first release refused this as an invalid cluster file; since the second, a guard refuses it.
  "2 belt rm mg1 --yes": "4 belt rm mg1 --yes",
};
