/** The rules that the host loads at boot, a digest of them as loaded, and the unit that maintains them. */
export const rulesFile = "/etc/beltkit/firewall.nft";
export const linkRulesFile = "/etc/beltkit/firewall-links.nft";
export const keeperFile = "/etc/beltkit/keep-firewall";
export const loadedFile = "/etc/beltkit/firewall.loaded";
export const unitName = "beltkit-firewall.service";
export const unitFile = `/etc/systemd/system/${unitName}`;
export const desiredLink = `/etc/systemd/system/sysinit.target.wants/${unitName}`;

/** The folder of rules on trial, with their rollback; a reboot clears it. */
export const trialFolder = "/run/beltkit-firewall";

/** The timer and service that roll back rules that are not confirmed. */
export const wayBackUnit = "beltkit-firewall-back";

/** How long rules on trial stay, in seconds; longer on a slow host. */
export const trialSeconds = 45;

/**
 * The script that the unit runs: it watches nftables and reloads our tables when they are flushed. It also loads the rules for
 * links, which older kernels accept only once the links exist. See nft(8), monitor.
 */
export const keeperText = `#!/bin/sh
# Written by beltkit: puts the firewall of the cluster back as soon as others empty nftables.
is_there() { nft list table "$1" beltkit >/dev/null 2>&1; }
events() {
  nft monitor tables &
  for pause in 0 1 2 4 8 16 32 64 128; do
    sleep "$pause"
    echo look
    if [ "$pause" != 0 ] && is_there netdev; then break; fi
  done
  wait
}
events | while read -r _; do
  is_there inet || nft -f ${rulesFile}
  is_there netdev || nft -f ${linkRulesFile}
done
`;

/**
 * The unit that loads the rules before the network and Docker start, and maintains them. Debian's nftables.service flushes all
 * tables when it starts, reloads or stops; so does `nft flush ruleset`. See systemd.unit(5).
 */
export const unitText = `# Written by beltkit.
[Unit]
Description=Firewall of the cluster, kept by beltkit
DefaultDependencies=no
Wants=network-pre.target
Before=network-pre.target docker.service shutdown.target
After=nftables.service
Conflicts=shutdown.target
ConditionPathExists=${rulesFile}
StartLimitIntervalSec=0

[Service]
ExecStartPre=/usr/sbin/nft -f ${rulesFile}
ExecStartPre=-/usr/sbin/nft -f ${linkRulesFile}
ExecStart=/bin/sh ${keeperFile}
Restart=always
RestartSec=200ms

[Install]
WantedBy=sysinit.target
`;
