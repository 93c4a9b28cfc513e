import { isDeepStrictEqual } from "node:util";
import type { EngineSpec } from "../../../config/types.ts";
import { BeltError } from "../../../util/errors.ts";
import { type DaemonKeys, jsonText, mergeDaemonJson, parseKeys } from "../engine/daemon-json.ts";
import { contentFunction, stageFunctions, writeLines } from "./file-scripts.ts";
import { formerLoginsFile, loginsFile, ownedLoginsFile } from "./paths.ts";
import { decodedField, type Fields, mustRunScript } from "./script.ts";
import { changing, inspectingFirst, type Step } from "./step.ts";

/**
 * Logs root's docker client on the machine in to the registries of the cluster file, like `docker login`, which would want the
 * password again on each machine. The engine does not read these logins, and is not restarted.
 *
 * @throws BeltError `engine.unfit` if the client keeps its logins elsewhere.
 */
export const registryLogins: Step = {
  ...inspectingFirst({
    phase: "configure",
    title: "Registry logins",
    look: async ({ connection, engineSpec }, signal) => {
      const script = { title: "read the registry logins", text: loginsScript };
      const fields = await mustRunScript(connection, script, signal);
      const logins = loginsIn(engineSpec);
      const lines = loginLines(connection.name, fields, logins);
      const detail = `logins: ${Object.keys(logins).join(", ") || "none"}`;
      if (lines.length === 0) return { detail, changes: [] };
      return changing(
        detail,
        [`write the logins of engine.registries to ${loginsFile} (your own logins are kept)`],
        async (context, inner) => {
          const text = [stageFunctions, ...lines].join("\n");
          await mustRunScript(context.connection, { title: "set the registry logins", text }, inner);
        },
      );
    },
  }),
  isDue: ({ engineSpec, facts }) => engineSpec.registries !== undefined || facts.hasLogins,
};

/** The logins as docker's client keeps them, by registry. */
export function loginsIn({ registries = [] }: Pick<EngineSpec, "registries">): DaemonKeys {
  return Object.fromEntries(
    registries.map(({ server, username, password }) => {
      const auth = Buffer.from(`${username}:${password.reveal()}`, "utf8").toString("base64");
      return [/^(.+\.)?docker\.io$/.test(server) ? dockerHub : server, { auth }];
    }),
  );
}

/** The client's key for Docker Hub: https://docs.docker.com/reference/cli/docker/login/. */
const dockerHub = "https://index.docker.io/v1/";

/** Reports the logins of root's client, and which of them are ours. */
export const loginsScript = `${contentFunction}
content logins ${loginsFile}
content ownedLogins ${ownedLoginsFile}
content formerLogins ${formerLoginsFile}`;

/**
 * The lines of a script that leave exactly these logins of ours; none if nothing changes. The list of ours has the old and the new
 * ones while the client's file changes, so that none is forgotten there if the script is cut off. A login of the host's own
 * for the same registry is kept aside meanwhile.
 */
export function loginLines(name: string, fields: Fields, logins: DaemonKeys): readonly string[] {
  const config = keysIn(name, loginsFile, decodedField(fields, "logins"));
  const owned = keysIn(name, ownedLoginsFile, decodedField(fields, "ownedLogins"));
  if (Object.keys(logins).length > 0) requireOwnStore(name, config, logins);
  const { auths = {}, ...rest } = config;
  const current = keysIn(name, loginsFile, JSON.stringify(auths));
  const next = mergeDaemonJson(current, owned, logins);
  if (isDeepStrictEqual(next.merged, current) && isDeepStrictEqual(next.owned, owned)) return [];
  const replaced = Object.entries(current).filter(([key]) => key in next.owned && !(key in owned));
  const former = {
    ...keysIn(name, formerLoginsFile, decodedField(fields, "formerLogins")),
    ...Object.fromEntries(replaced),
  };
  const formerWhere = (isOurs: boolean): DaemonKeys =>
    Object.fromEntries(Object.entries(former).filter(([key]) => key in next.owned === isOurs));
  const merged = { ...formerWhere(false), ...next.merged };
  return [
    ...(replaced.length > 0 ? linesFor(formerLoginsFile, former) : []),
    ...linesFor(ownedLoginsFile, { ...owned, ...next.owned }),
    ...linesFor(loginsFile, Object.keys(merged).length === 0 ? rest : { ...config, auths: merged }),
    ...(Object.keys(former).length > 0 ? linesFor(formerLoginsFile, formerWhere(true)) : []),
    ...linesFor(ownedLoginsFile, next.owned),
  ];
}

/** Writes keys to a file for root alone; without any, removes the file. */
function linesFor(file: string, keys: DaemonKeys): readonly string[] {
  return Object.keys(keys).length === 0 ? [`rm -f ${file}`] : writeLines(file, jsonText(keys), "600");
}

/** A client with a credential store does not look into its file. */
function requireOwnStore(name: string, config: DaemonKeys, logins: DaemonKeys): void {
  const helpers = keysIn(name, loginsFile, JSON.stringify(config["credHelpers"] ?? {}));
  const store = config["credsStore"]
    ? "credsStore"
    : Object.keys(logins).some((key) => key in helpers) && "credHelpers";
  if (!store) return;
  throw new BeltError("engine.unfit", `${name}: ${store} in ${loginsFile} overrides the logins of engine.registries`, {
    hint: `remove ${store} from that file, or remove the registry from engine.registries`,
  });
}

function keysIn(name: string, file: string, text: string | undefined): DaemonKeys {
  try {
    return parseKeys(text);
  } catch (cause) {
    throw new BeltError("engine.unfit", `${name}: ${file} is not valid Docker client configuration (JSON)`, {
      hint: "correct the file, or remove it",
      cause,
    });
  }
}
