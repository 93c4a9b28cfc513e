import type { Dependencies } from "../state/dependencies.ts";
import { findProgram, pathExists, programFolders } from "../util/fs/host-files.ts";

type Host = Pick<Dependencies, "clock" | "env" | "platform" | "run" | "uid">;

/**
 * The template for a first command without a file: local machines where they can run, else containers if there is Docker. With
 * neither it is the first, whose check names the ways.
 */
export async function firstTemplate(host: Host): Promise<"quickstart" | "laptop"> {
  return (await canRunLocal(host)) || !(await hasDocker(host)) ? "quickstart" : "laptop";
}

/** With apt, belt installs what local machines need. */
async function canRunLocal({ platform, uid, env }: Host): Promise<boolean> {
  if (platform !== "linux" || uid !== 0) return false;
  const found = await Promise.all(["apt-get", "mmdebstrap"].map((name) => findProgram(name, programFolders(env))));
  return found.some(Boolean);
}

/** An engine that was chosen counts even while it is stopped: the provider says so. */
async function hasDocker(host: Host): Promise<boolean> {
  const { findLocalEngine, defaultAddress } = await import("../swarm/api/local-engine.ts");
  const address = await findLocalEngine(host, new AbortController().signal).catch(() => undefined);
  if (address !== defaultAddress || host.env["DOCKER_HOST"]) return address !== undefined;
  return await pathExists(defaultAddress.slice("unix://".length));
}
