/** The folder on a machine for all our files that are not systemd's or apt's. */
export const folder = "/etc/docker/beltkit";

/** The engine's own certificate, its key (0600) and the cluster's authority, PEM. */
export const authorityFile = `${folder}/ca.pem`;
export const certificateFile = `${folder}/server-cert.pem`;
export const keyFile = `${folder}/server-key.pem`;

/** Digests of the three files above as they were issued together, in the format of sha256sum; written last. */
export const issuedFile = `${folder}/issued.sha256`;

/** A digest of all our files that the running engine has read, or `pending` while they change. */
export const appliedFile = `${folder}/applied`;

/** The keys of daemon.json that we set, with their values, so that only these are ever removed. */
export const ownedFile = `${folder}/owned.json`;

/** How the engine was fitted to its host: see engine-fit.ts. */
export const fitFile = `${folder}/fit.json`;

/** The packages that we put on hold, one a line, so that only these are ever released. */
export const heldFile = `${folder}/held`;

/** Exists while packages are being installed, so that an install that was cut off is detected. */
export const installingFile = `${folder}/installing`;

/** What an engine was before a rollout (0700). It stays on its machine, because it has the key and may contain passwords. */
export const keptFolder = `${folder}/before`;

/** The engine's configuration, which others may edit too. */
export const daemonJsonFile = "/etc/docker/daemon.json";

/** The kernel's settings of the cluster file; the last file there wins. And the modules that some of them need. */
export const sysctlFile = "/etc/sysctl.d/99-zz-beltkit.conf";
export const modulesFile = "/etc/modules-load.d/beltkit.conf";

/** The kernel's setting with which a node listens on an address that it does not have yet. Later files there override it. */
export const earlyBindFile = "/etc/sysctl.d/60-beltkit-swarm.conf";

/** The drop-in with which the engine waits for the mount of its data-root. */
export const mountDropInFile = "/etc/systemd/system/docker.service.d/20-beltkit-mount.conf";

/** The drop-in that gives the engine's socket unit its TCP address. */
export const socketDropInFile = "/etc/systemd/system/docker.socket.d/10-beltkit.conf";

/** The drop-in that keeps the engine from starting with that address and without TLS. */
export const tlsGuardFile = "/etc/systemd/system/docker.service.d/10-beltkit-tls.conf";

/** The drop-in that removes leftover links of overlay networks before the engine starts. */
export const strayLinksFile = "/etc/systemd/system/docker.service.d/30-beltkit-overlay.conf";

/** The engine's proxy, as variables. It may contain a password (0600): systemd shows variables in a unit's own files to every user. */
export const proxyFile = `${folder}/proxy.env`;

/** The drop-in with which the engine's service reads {@link proxyFile}. */
export const serviceDropInFile = "/etc/systemd/system/docker.service.d/90-beltkit.conf";

/** The logins of root's docker client. */
export const loginsFile = "/root/.docker/config.json";

/** The host's own logins that ours have replaced, so that they come back (0600). */
export const formerLoginsFile = `${folder}/logins-before.json`;

/** The logins in {@link loginsFile} that we set, so that only these are ever removed (0600). */
export const ownedLoginsFile = `${folder}/logins.json`;

/** With a disk's name and `.conf`: the drop-in that makes the engine wait for that disk, and so records its mount point. */
export const diskDropInPrefix = "/etc/systemd/system/docker.service.d/beltkit-disk-";

/** Exists on a machine whose engine was stopped for its removal, after the data guard had allowed that. */
export const fencedFile = "/run/beltkit-fenced";
