import type { ClusterContext } from "../../core/context.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { isKeyItself } from "../../ssh/keys.ts";
import { belt, type Finding, warning } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";

/**
 * Warns that an edit of `ssh.authorizedKeys` does not reach the machines that exist. `up` cannot apply it: a path such as
 * `~/.ssh/id_ed25519.pub` is another key for each operator, who would get access without an end.
 */
export function changedKeys(
  { spec, journal }: Pick<ClusterContext, "journal" | "spec">,
  observed: Observed,
): readonly Finding[] {
  const before: unknown = Reflect.get(Object(Reflect.get(Object(journal.state.spec), "ssh")), "authorizedKeys");
  const machines = [...machinesIn(observed).keys()];
  if (!Array.isArray(before) || machines.length === 0) return [];
  const [then, now] = [new Set(before.map(String)), new Set(spec.ssh.authorizedKeys)];
  const names = compressNames(machines);
  const shown = (entry: string): string => (isKeyItself(entry) ? `the key …${entry.trim().slice(-20)}` : entry);
  const added = [...now.difference(then)].map((entry) =>
    warning(
      "ssh.key-added",
      "ssh",
      `only new machines get ${shown(entry)} of ssh.authorizedKeys, not ${names}`,
      `${belt("access add NAME --key", isKeyItself(entry) ? "FILE" : entry)}`,
    ),
  );
  const removed = [...then.difference(now)].map((entry) =>
    warning(
      "ssh.key-removed",
      "ssh",
      `${shown(entry)} is no longer in ssh.authorizedKeys, but machines that were created with it still accept it`,
      `By hand: delete its line from ~/.ssh/authorized_keys on ${names}`,
    ),
  );
  return [...added, ...removed].map((one) => ({ ...one, machines }));
}
