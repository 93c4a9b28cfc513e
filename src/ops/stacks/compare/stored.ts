import { objectOf } from "../../../swarm/stacks/live.ts";
import { contentLabel, labelOf, referencesIn } from "../../../swarm/stacks/spec.ts";
import { belt, type Finding, finding, warning } from "../../../util/finding.ts";
import type { StackPlan } from "../plan.ts";

/** Compares secrets and configs with those that the swarm has under the names in the files. Neither can be changed. Pure. */
export function compareStored({ live, desired, creates }: StackPlan): readonly Finding[] {
  return desired.stored.flatMap((one): Finding | [] => {
    const { kind, name, spec, fileName = name } = one;
    if (name !== fileName) {
      const users = live.otherServices.filter((other) =>
        objectOf({ objects: referencesIn(other.spec) }, { kind, name: fileName }),
      );
      if (users.length === 0 || !creates.includes(one)) return [];
      const message = `the new content of the ${kind} ${fileName} is deployed as ${name}, for this stack only; the old content is still used by ${users.map((user) => user.name).join(", ")}`;
      const fix = "To share the new content, create it under a new name, and mark it external in every stack.";
      return warning("stack.content-not-shared", name, message, fix);
    }
    const exists = objectOf(live, one);
    if (!exists) return [];
    const hash = exists.labels[contentLabel];
    const fix = `Give it a new name, or remove it first: ${belt("docker", kind, "rm", name)}`;
    if (hash === undefined && exists.data === undefined) {
      const message = `the ${kind} ${name} was not created by belt, and Docker does not show its content, so it may differ from its file`;
      return warning("stack.content-unknown", name, message, fix);
    }
    const isSame = exists.data === undefined ? hash === labelOf(spec, contentLabel) : exists.data === spec["Data"];
    if (isSame) return [];
    const found = `the ${kind} ${name} already exists with different content, which Docker cannot change; belt does not give it a versioned name, because no service of this stack uses it`;
    // What belt did not create may be kept up by someone else.
    return finding(hash === undefined ? "warning" : "problem", "stack.content-differs", name, found, fix);
  });
}
