import path from "node:path";
import { BeltError } from "../../../util/errors.ts";
import { environmentLine, execStartLine } from "../../../util/text/systemd.ts";
import type { CliCommand } from "../../command.ts";
import { openCluster } from "../../open-cluster.ts";
import { printText } from "../../output.ts";

/** Where root keeps the passphrase, and the tokens and keys of clouds, for the printed service. */
const passphraseAt = "/etc/beltkit/backup-passphrase";
const variablesAt = "/etc/beltkit/backup-environment";

/** The name of the passphrase among the credentials that systemd hands to the service, whoever runs it. */
const credential = "passphrase";

/** Prints a systemd timer for backups. */
export const backupTimer: CliCommand = {
  usage: "",
  details:
    "Prints a shell script that installs a service and a timer of systemd on this host, for backup.every and backup.to in the cluster file. Nothing is changed until you run it. The service runs as you. Tokens of clouds and keys of buckets go to /etc/beltkit/backup-environment, as VARIABLE=value.",
  examples: [
    ["belt backup timer", "Read it first"],
    ["belt backup timer | sudo sh", "Install it"],
  ],
  json: "none",
  run: async (_call, context) => {
    await using cluster = await openCluster(context);
    const { spec, folder, name } = cluster;
    if (spec.backup?.everyMs === undefined)
      throw new BeltError("usage.invalid", `the cluster file of ${name} does not say how often to make backups`, {
        reason: "setting",
        hint: 'Add for example: backup: { to: /srv/backups, every: 6h, keep: "7d,4w" }',
      });
    const { everyMs, keep, recipients } = spec.backup;
    const { ownCommand, uid } = context.io.host;
    const belt = [...ownCommand, "--cluster", name, "--yes", "backup"];
    const needsPassphrase = recipients.length === 0;
    // The only variable that systemd is meant to expand.
    const key = needsPassphrase ? ` --passphrase-file '\${CREDENTIALS_DIRECTORY}/${credential}'` : "";
    const starts = [execStartLine(belt) + key, ...(keep === undefined ? [] : [execStartLine([...belt, "prune"])])];
    printText(context, script({ name, home: path.dirname(folder), uid, everyMs, starts, needsPassphrase }));
  },
};

interface Timer {
  readonly name: string;
  readonly home: string;
  /** The user who owns the cluster's folder. */
  readonly uid: number;
  readonly everyMs: number;
  /** The `ExecStart=` lines. */
  readonly starts: readonly string[];
  readonly needsPassphrase: boolean;
}

function script({ name, home, uid, everyMs, starts, needsPassphrase }: Timer): string {
  const unit = `/etc/systemd/system/belt-backup-${name}`;
  return `set -eu
${needsPassphrase ? `# The passphrase of the backups, readable by root only, must be in ${passphraseAt}.\ntest -s ${passphraseAt}\n` : ""}cat >${unit}.service <<'END'
[Unit]
Description=Back up the cluster ${name}
Wants=network-online.target
After=network-online.target
[Service]
Type=oneshot
User=${uid}
${environmentLine("BELT_HOME", home)}
EnvironmentFile=-${variablesAt}
${needsPassphrase ? `LoadCredential=${credential}:${passphraseAt}\n` : ""}${starts.join("\n")}
END
cat >${unit}.timer <<'END'
[Unit]
Description=Back up the cluster ${name}
[Timer]
OnBootSec=10min
OnUnitActiveSec=${Math.round(everyMs / 1000)}s
[Install]
WantedBy=timers.target
END
systemctl daemon-reload
systemctl enable --now belt-backup-${name}.timer
`;
}
