import { globSync, lstatSync, readFileSync, readlinkSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";

/** Only what runs with this variable is refused, so a policy that a killed run leaves behind changes nothing for others. */
const variable = "BELT_TEST_STARTS_NO_SERVICE";

/** Debian's packages ask `policy-rc.d` before they start a service, and 101 forbids it. Source: invoke-rc.d(8). */
const refusal = `#!/bin/sh
[ -z "$${variable}" ] || exit 101
[ ! -x "$0.kept" ] || exec "$0.kept" "$@"
`;

/** The links by which systemd and SysV init start something. */
const enabling = ["etc/systemd/{system,user}/{*,*/*}", "etc/rc?.d/S*"];

/**
 * Runs an installation of Debian packages so that it starts no service, and disables those that it has enabled, also if it fails.
 *
 * @param root the root folder of the system.
 * @param install must pass these variables on to apt.
 * @returns the names of the services that were disabled.
 */
export function withoutServices(
  root: string,
  install: (env: Readonly<Record<string, string>>) => void,
): readonly string[] {
  const policy = path.join(root, "usr/sbin/policy-rc.d");
  const kept = `${policy}.kept`;
  const before = new Set(enablingLinks(root));
  const isLeftOver = statSync(policy, { throwIfNoEntry: false }) && readFileSync(policy, "utf8") === refusal;
  if (exists(policy) && !isLeftOver) renameSync(policy, kept);
  let added: readonly string[];
  try {
    writeFileSync(policy, refusal, { mode: 0o755 });
    install({ [variable]: "1" });
  } finally {
    if (exists(kept)) renameSync(kept, policy);
    else rmSync(policy, { force: true });
    added = enablingLinks(root).filter((link) => !before.has(link));
    for (const link of added) disable(link);
  }
  return [...new Set(added.map((link) => path.basename(link).replace(/^S\d\d|\.service$/, "")))].sort();
}

function exists(file: string): boolean {
  return lstatSync(file, { throwIfNoEntry: false }) !== undefined;
}

/** A link to /dev/null masks a unit. */
function enablingLinks(root: string): readonly string[] {
  return globSync(enabling, { cwd: root })
    .map((file) => path.join(root, file))
    .filter((file) => lstatSync(file).isSymbolicLink() && readlinkSync(file) !== "/dev/null");
}

/** Without any link of SysV init, the package's next upgrade would make them again. Source: update-rc.d(8). */
function disable(link: string): void {
  const stopping = link.replace(/(\/rc.\.d\/)S\d\d/, "$1K01");
  if (stopping === link) rmSync(link);
  else renameSync(link, stopping);
}
