/** One machine in the configuration for plain ssh. */
export interface SshConfigHost {
  /** Its names on the command line, each a `Host` pattern. */
  readonly names: readonly string[];
  readonly address: string;
  readonly port: number;
  readonly user: string;
  /** The name of its key in the known_hosts file. */
  readonly hostKeyAlias: string;
  /** The jump hosts, as `ssh -J` takes them. */
  readonly jump?: string | undefined;
}

/** The cluster's files, with absolute paths. */
export interface SshConfigFiles {
  readonly identity: string;
  readonly knownHosts: string;
}

/**
 * The text of a configuration for plain ssh, scp, rsync and everything else that reads ssh_config(5): one `Host` block per
 * machine, with the cluster's key and only the machine's pinned host keys.
 */
export function sshConfigText(hosts: readonly SshConfigHost[], files: SshConfigFiles): string {
  return hosts.map((host) => block(host, files)).join("\n");
}

function block(host: SshConfigHost, files: SshConfigFiles): string {
  const settings = [
    ["HostName", host.address.replaceAll("%", "%%")],
    ["Port", String(host.port)],
    ["User", host.user],
    ["IdentityFile", quotedPath(files.identity)],
    ["IdentitiesOnly", "yes"],
    ["HostKeyAlias", host.hostKeyAlias],
    ["UserKnownHostsFile", quotedPath(files.knownHosts)],
    ["GlobalKnownHostsFile", "/dev/null"],
    ["StrictHostKeyChecking", "yes"],
    ["UpdateHostKeys", "no"],
    ["CheckHostIP", "no"],
    ...(host.jump === undefined ? [] : [["ProxyJump", host.jump]]),
  ];
  const lines = settings.map(([key, value]) => `  ${key} ${value}\n`);
  return `Host ${host.names.join(" ")}\n${lines.join("")}`;
}

/** A path as a value in ssh_config(5): percent signs start tokens, and quotes keep a path with spaces together. */
export function quotedPath(path: string): string {
  return `"${path.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("%", "%%")}"`;
}
