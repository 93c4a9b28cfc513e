import type { Finding } from "../../core/plan/planned.ts";
import { clusterNames, currentCluster } from "../../state/home/home.ts";
import { messageOf } from "../../util/errors.ts";
import type { Check } from "./check.ts";

/** The Node.js that belt runs on. */
export const nodeCheck: Check = {
  title: "node",
  look: async ({ host }) => [{ kind: "ok", name: "node", what: `Node.js ${host.nodeVersion} on ${host.platform}` }],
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
      return [{ kind: "problem", name: "state", what: messageOf(error), fix }];
    }
  },
};

function stateFinding(home: string, names: readonly string[], inUse: string | undefined): Finding {
  if (names.length === 0) return { kind: "ok", name: "state", what: `${home}, no cluster yet`, fix: "belt up" };
  const what = `${home}: ${names.join(", ")}${inUse ? `; ${inUse} is in use` : ""}`;
  if (names.length > 1 && inUse === undefined)
    return { kind: "warning", name: "state", what, fix: `belt use ${names[0]}` };
  return { kind: "ok", name: "state", what };
}

/** The docker command on this host, and variables that would point it elsewhere. */
export const clientCheck: Check = {
  title: "docker client",
  look: async ({ host, env }) => {
    const program = await host.findProgram("docker");
    if (program === undefined) {
      return [
        {
          kind: "warning",
          name: "docker client",
          what: "the docker client is not installed here, so belt docker runs a machine's client over SSH, which cannot read your local files",
          fix: "apt-get install docker-cli (Debian 13), or docker.io (Debian 12)",
        },
      ];
    }
    const set = ["DOCKER_HOST", "DOCKER_CONTEXT"].filter((name) => env[name]);
    const note = set.length === 0 ? "" : ` (${set.join(" and ")} set here; belt docker overrides it)`;
    return [{ kind: "ok", name: "docker client", what: `${program}${note}` }];
  },
};
