import { createServer, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import type { RawObject } from "../../../swarm/engine.ts";
import { type Kind, nameOf } from "../../../swarm/stacks/spec.ts";
import { isObject, objectAt } from "../../../swarm/tasks/previous-spec.ts";
import { type ServedSocket, serveUnixSocket } from "../../../util/net/unix-socket.ts";
import { Secret } from "../../../util/secret.ts";
import { parseExactly, parseJson } from "../../../util/text/json.ts";

/** One object that the client has asked to create. */
export interface Recorded {
  readonly kind: Kind | "service";
  readonly spec: RawObject;
  readonly login: Secret | undefined;
}

/** A socket that takes the calls of `docker stack deploy`, and keeps what they would create. */
export interface Recorder extends ServedSocket {
  readonly recorded: readonly Recorded[];
}

/** Newer clients step down to it. */
const headers = { "api-version": "1.51", "content-type": "application/json" };

/**
 * Opens a recorder. To the client, the stack is new and everything external exists: the deploy checks that in the swarm.
 *
 * @param restore undoes in a request what was changed in the files for the client.
 * @param withheld the variables that the client lacks. A service that names one without a value gets it here.
 */
export async function openRecorder(
  restore: (body: string) => string,
  withheld: ReadonlyMap<string, string>,
): Promise<Recorder> {
  const recorded: Recorded[] = [];
  const answer = async (request: IncomingMessage): Promise<unknown> => {
    const url = new URL(request.url ?? "/", "http://docker");
    const [subject = "", name] = url.pathname.replace(/^\/(?:v[\d.]+\/)?/, "").split("/");
    const kind = (["network", "secret", "config", "service"] as const).find((one) => `${one}s` === subject);
    if (!kind) return { Swarm: { ControlAvailable: true } };
    if (request.method === "POST") {
      const spec = parseExactly(restore(await text(request)));
      if (!isObject(spec)) return undefined;
      recorded.push({ kind, spec: inheriting(spec, withheld), login: loginIn(request) });
      return { ID: nameOf(spec), Id: nameOf(spec) };
    }
    if (name !== undefined) return kind === "network" ? { Name: name, Scope: "swarm" } : undefined;
    const filters = parseJson(url.searchParams.get("filters") ?? "");
    return Object.keys(isObject(filters) ? objectAt(filters, "name") : {}).map((Name) => ({
      ID: Name,
      Spec: { Name },
    }));
  };
  const server = createServer(async (request, response) => {
    const body = await answer(request).catch(() => undefined);
    response.writeHead(body ? 200 : 404, headers).end(JSON.stringify(body ?? { message: "not found" }));
  });
  return { ...(await serveUnixSocket((socket) => server.emit("connection", socket))), recorded };
}

function inheriting(spec: RawObject, withheld: ReadonlyMap<string, string>): RawObject {
  const task = objectAt(spec, "TaskTemplate");
  const container = objectAt(task, "ContainerSpec");
  if (withheld.size === 0 || !Array.isArray(container["Env"])) return spec;
  const Env = container["Env"].map((entry: string) => {
    const name = entry.replace(/=$/, "");
    return withheld.has(name) ? `${name}=${withheld.get(name)}` : entry;
  });
  return { ...spec, TaskTemplate: { ...task, ContainerSpec: { ...container, Env: Env.toSorted() } } };
}

/** For a registry without a login, the client sends an empty one. */
function loginIn({ headers: { "x-registry-auth": header = "" } }: IncomingMessage): Secret | undefined {
  const login = parseJson(Buffer.from(String(header), "base64url").toString());
  const has = isObject(login) && ["password", "auth", "identitytoken", "registrytoken"].some((key) => login[key]);
  return has ? new Secret(String(header)) : undefined;
}
