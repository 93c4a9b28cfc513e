import { clusterNames, currentCluster } from "../../state/home/home.ts";
import { messageOf } from "../../util/errors.ts";
import { belt, type Finding, passed, problem, warning } from "../../util/finding.ts";
import type { Check } from "./check.ts";

/** The Node.js that belt runs on. */
export const nodeCheck: Check = {
  title: "node",
  look: async ({ host }) => [passed("node", `Node.js ${host.nodeVersion} on ${host.platform}`)],
};

/** The folder that holds the state of the clusters. */
export const stateCheck: Check = {
  title: "state",
  look: async (context) => {
    try {
      const home = await context.home();
      const [names, inUse] = await Promise.all([clusterNames(home), currentCluster(home)]);
      return [stateFinding(home.path, names, inUse)];
    } catch (error) {
      const fix = "Set BELT_HOME to a folder that you own";
      return [problem("local.state-folder", "state", messageOf(error), fix)];
    }
  },
};

function stateFinding(home: string, names: readonly string[], inUse: string | undefined): Finding {
  if (names.length === 0) return passed("state", `${home}, no cluster yet`, belt("up"));
  const what = `${home}: ${names.join(", ")}${inUse ? `; ${inUse} is in use` : ""}`;
  if (names.length > 1 && inUse === undefined)
    return warning("local.no-selection", "state", what, belt("use", names[0] ?? ""));
  return passed("state", what);
}

/** The docker command on this host, and variables that would point it elsewhere. */
export const clientCheck: Check = {
  title: "docker client",
  look: async ({ host, env }) => {
    const program = await host.findProgram("docker");
    if (program === undefined) {
      const message =
        "the docker client is not installed here, so belt docker runs a machine's client over SSH, which cannot read your local files";
      const fix = "apt-get install docker-cli (Debian 13), or docker.io (Debian 12)";
      return [warning("local.no-docker-client", "docker client", message, fix)];
    }
    const set = ["DOCKER_HOST", "DOCKER_CONTEXT"].filter((name) => env[name]);
    const note = set.length === 0 ? "" : ` (${set.join(" and ")} set here; belt docker overrides it)`;
    return [passed("docker client", `${program}${note}`)];
  },
};
