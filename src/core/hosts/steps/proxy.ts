import type { EngineSpec } from "../../../config/types.ts";
import { proxyFile } from "./paths.ts";

/**
 * What is reached without a proxy, whatever the file says: the machine itself, link-local services such as a cloud's metadata, and
 * registries at private addresses. The list does not name the cluster's machines, as every new one would then restart all engines.
 * It need not: since 19.03, swarm's own connections never use a proxy (https://github.com/moby/swarmkit/pull/2802).
 */
const direct = [
  ...["localhost", "127.0.0.0/8", "::1", "169.254.0.0/16", "fe80::/10"],
  ...["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7"],
];

/** The text of {@link proxyFile}; `undefined` without a proxy. The schema allows no quotes in its values. */
export function proxyVariables({ proxy }: Pick<EngineSpec, "proxy">): string | undefined {
  if (proxy === undefined) return undefined;
  return [
    `HTTP_PROXY='${proxy.http.reveal()}'`,
    `HTTPS_PROXY='${proxy.https.reveal()}'`,
    `NO_PROXY='${[...direct, ...proxy.no].join(",")}'`,
    "",
  ].join("\n");
}

/**
 * The drop-in of docker.service that reads the proxy. Variables work with every engine; `proxies` in daemon.json, which all users
 * can read, only from 23.0 on.
 */
export const proxyDropIn = `# Written by beltkit, which writes it anew when it differs.
[Service]
EnvironmentFile=-${proxyFile}
`;

/** Shell lines that set the proxy for apt and curl, which read it in lowercase. Apt's own configuration has priority. */
export function proxyExports(spec: Pick<EngineSpec, "proxy">): string {
  const variables = proxyVariables(spec)?.trimEnd().split("\n") ?? [];
  return variables.map((line) => `export ${line.replace(/^\w+/, (name) => name.toLowerCase())}\n`).join("");
}
