import { passed, problem } from "../../util/finding.ts";
import type { Check } from "./check.ts";

/** Whether machines can be created on the user's own engine, if they are to be. */
export const ownDockerCheck: Check = {
  title: "Docker",
  provider: "docker",
  look: async ({ providers, problemsOf }) => {
    if (!problemsOf || !(await providers()).has("docker")) return [];
    const problems = await problemsOf("docker");
    if (problems.length === 0) return [passed("Docker", "answers, and can run machines")];
    return problems.map(({ message, hint }) => problem("local.docker", "Docker", message, hint));
  },
};
