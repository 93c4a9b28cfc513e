import type { Account } from "../account.ts";
import type { FoundHost } from "../host-fields.ts";
import { checkCount } from "../limits.ts";
import { type Found, hostInRow, mapOf, mentionsInRow } from "../mentions.ts";

/** Whether a document is a file of k0sctl or of launchpad, which lists its hosts in the same way. */
export function isK0sctl(document: unknown): boolean {
  const { apiVersion, spec } = mapOf(document);
  if (typeof apiVersion === "string") return /^(?:k0sctl\.k0sproject\.io|launchpad\.mirantis\.com)\//.test(apiVersion);
  const { hosts } = mapOf(spec);
  return Array.isArray(hosts) && hosts.some((host) => "ssh" in mapOf(host) || "openSSH" in mapOf(host));
}

/** Roles whose names do not say what they are in a swarm: a cluster of one host, and launchpad's registries. */
const roles = new Map([
  ["single", "manager"],
  ["msr", "worker"],
  ["dtr", "worker"],
]);

/** The hosts under `spec.hosts`. The addresses of APIs and Helm repositories elsewhere in the file are no hosts. */
export function readK0sctl(documents: readonly unknown[], account: Account): Found {
  const entries = documents.flatMap((document) => mapOf(mapOf(document)["spec"])["hosts"] ?? []);
  checkCount(account.name, entries.length);
  const jumps: FoundHost[] = [];
  const mentions = entries.flatMap((entry, index) => {
    const row = `spec.hosts[${index}]`;
    const { ssh, openSSH, winRM, localhost, role, hostname, ...rest } = mapOf(entry);
    const { bastion, ...login } = mapOf(ssh ?? openSSH);
    if (!(ssh ?? openSSH) && (winRM ?? localhost)) {
      account.leftOut.add(`${row} (not reached over SSH)`);
      return [];
    }
    const jump = bastion ? hostInRow(mapOf(bastion), `the bastion of ${row}`, account) : undefined;
    if (jump) jumps.push(jump);
    return mentionsInRow({ ...login, ...rest, name: hostname, role: roles.get(String(role)) ?? role }, row, account);
  });
  return { mentions, jumps };
}
