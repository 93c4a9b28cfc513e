import type { RawObject } from "../../../swarm/engine.ts";
import { container, labelOf, nameOf, valueAt } from "../../../swarm/stacks/spec.ts";
import { type Finding, warning } from "../../../util/finding.ts";
import type { StackPlan } from "../plan.ts";

/** Finds Traefik's labels on containers, where its provider for swarms does not look. Pure. */
export function misplacedLabels({ desired, content, live, isInPlace }: StackPlan): readonly Finding[] {
  const found = (isInPlace ? [] : desired.services).flatMap((spec) => {
    const labels: RawObject = Object(valueAt(spec, ...container, "Labels"));
    const [first, ...more] = Object.keys(labels).filter(
      (key) => /^traefik\./i.test(key) && labelOf(spec, key) === undefined,
    );
    if (!first || labels["traefik.enable"] === "false") return [];
    const message = `${nameOf(spec)} has ${first}${more.length > 0 ? ` and ${more.length} more` : ""} under labels, which go to its containers; in a swarm, Traefik reads only the labels of services`;
    return warning("stack.proxy-labels", nameOf(spec), message, "Move Traefik's labels to deploy.labels.");
  });
  return found.length > 0 && [...content.services, ...live.otherServices.map(({ spec }) => spec)].some(readsContainers)
    ? []
    : found;
}

/** Whether a service is a Traefik that looks at plain containers, and not at the swarm. */
function readsContainers(spec: RawObject): boolean {
  const settings = ["Args", "Env"].map((key) => valueAt(spec, ...container, key)).join();
  return (
    /providers[._]docker(?!=false)/i.test(settings) && !/(?:swarmmode|providers[._]swarm)(?!=false)/i.test(settings)
  );
}
