/** The environment variables with which a service is used. An installed watcher gets them. */
export interface Account {
  /** The service, for the user: "Hetzner". */
  readonly what: string;
  /** The secrets; all must be set. */
  readonly credentials: readonly string[];
  /** Those that are no secrets, and may be missing. */
  readonly settings: readonly string[];
  /** Those that mean a login of this host, or one that expires. A watcher is not installed while one is set. */
  readonly personal?: readonly string[];
  /** The one that takes the machines' region, if the region may come from this host's configuration. */
  readonly region?: string;
  /**
   * For a service whose login may also be in this host's files: what a watcher gets instead of the variables above.
   *
   * @param options the provider's block of the cluster file.
   * @throws BeltError if there is no login, or one that expires.
   */
  handOver?(env: Readonly<Record<string, string | undefined>>, options: unknown): Promise<HandedLogin>;
}

/** A login that works on another host. */
export interface HandedLogin {
  /** Its secret, for the user: "the password of the OpenStack user demo". */
  readonly what: string;
  readonly variables: Readonly<Record<string, string>>;
}
