/** Lifts the data guard. */
export interface DataLossConsent {
  /** Allow local data to be destroyed with its machine, or left behind by tasks that move. */
  readonly allowDataLoss?: boolean | undefined;
  /** @deprecated Use `allowDataLoss`: this moves no data. */
  readonly moveLocalVolumes?: boolean | undefined;
}

/** The guards that were lifted beforehand. */
export interface Overrides extends DataLossConsent {
  /** Continue even if no manager may fail afterwards, or if the whole cluster stops. */
  readonly acceptNoSpare: boolean;
  /** Restart managers' engines even if the swarm has no quorum until they are back. */
  readonly acceptPause?: boolean;
  /** Move the volumes of machines that are removed or evacuated to other nodes first, with their services. */
  readonly copyVolumes?: boolean | undefined;
  /** Continue if a drained node still has tasks after the drain timeout. */
  readonly force: boolean;
  /** Install versions of Docker Engine that are known to break swarms, and add managers that the leader's engine would damage. */
  readonly allowBadEngine?: boolean;
  /** Upgrade machines and restart engines outside of the window of the cluster file. */
  readonly outsideWindow?: boolean;
}

/** The same options as command-line flags, for the command that continues the work. */
export function flagsOf(
  {
    allowDataLoss,
    copyVolumes,
    force,
    allowBadEngine,
  }: Pick<Overrides, "allowDataLoss" | "copyVolumes" | "force" | "allowBadEngine">,
  writesFile: boolean,
): readonly string[] {
  return [
    ...(writesFile ? [] : ["--no-file"]),
    ...(allowDataLoss ? ["--allow-data-loss"] : []),
    ...(copyVolumes ? ["--copy-volumes"] : []),
    ...(force ? ["--force"] : []),
    ...(allowBadEngine ? ["--allow-bad-engine"] : []),
  ];
}

/** No option is set. */
export const cautious: Overrides = { acceptNoSpare: false, acceptPause: false, allowDataLoss: false, force: false };
