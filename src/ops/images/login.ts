import type { ClusterSpec, RegistryLogin } from "../../config/types.ts";
import { Secret } from "../../util/secret.ts";

/** The value of the header `X-Registry-Auth` for an image, if the cluster file has a login for its registry. */
export function registryAuthFor({ engine }: Pick<ClusterSpec, "engine">, image: string): Secret | undefined {
  const [first = "", ...rest] = image.split("/");
  const registry = hostOf(rest.length > 0 && /[.:]|^localhost$/.test(first) ? first : "docker.io");
  const login = engine.registries?.find(({ server }) => hostOf(server) === registry);
  return login && encoded(login);
}

function hostOf(server: string): string {
  return server.toLowerCase().replace(/^(?:.+\.)?docker\.io$/, "docker.io");
}

/** Engines want the URL alphabet of base64, with padding. */
function encoded({ server, username, password }: RegistryLogin): Secret {
  const json = JSON.stringify({ username, password: password.reveal(), serveraddress: server });
  return new Secret(Buffer.from(json).toString("base64").replaceAll("+", "-").replaceAll("/", "_"));
}
