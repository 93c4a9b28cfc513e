import { z } from "zod";
import { daemonKeys, engineVersion } from "./schema-parts.ts";

/** A mirror's URL must not contain a password: the engine refuses it too. */
const mirror = z
  .url({ protocol: /^https?$/, error: "must be a URL that begins with https:// or http://" })
  .refine((text) => !URL.canParse(text) || (new URL(text).username === "" && new URL(text).password === ""), {
    error: "must be a URL without a user or a password",
  });

const proxyUrl = z
  .url({ protocol: /^https?$/, error: "must be a URL that begins with http:// or https://" })
  .regex(/^[^\s'"\\]+$/, {
    error: "must be a URL without quotes, spaces and backslashes: write them as %27, %20, %5C",
  });

const proxy = z.strictObject({
  http: proxyUrl.describe(
    "The proxy's URL, such as http://proxy.example:3128. If it contains a password, write a variable here; belt up then prints the --set option that allows the variable.",
  ),
  https: proxyUrl
    .optional()
    .describe("The proxy for https:// addresses, such as Docker Hub. Default: the same as engine.proxy.http."),
  no: z
    .array(
      z.string().regex(/^[\w.*:/[\]-]+$/, {
        error: "must be a host, a domain such as .corp.example, an address or a network",
      }),
    )
    .default([])
    .describe("Hosts, domains and networks that bypass the proxy. Private networks and the machine itself always do."),
});

const registry = z.strictObject({
  server: z
    .string()
    .regex(/^[a-z0-9][a-z0-9.-]*(:\d{1,5})?$/i, {
      error: "must be a registry such as registry.example.com:5000 or docker.io",
    })
    .describe("The registry's host name, with its port if it has one; docker.io for Docker Hub."),
  username: z
    .string()
    .regex(/^[^:\s]+$/, { error: "must be a name without colons and spaces" })
    .describe("The user to log in as."),
  password: z
    .string()
    .min(1)
    .describe(
      "The password or access token. Write a variable here; belt up then prints the --set option that allows the variable.",
    ),
});

/** The `engine` block of a cluster file. */
export const engine = z.strictObject({
  version: engineVersion
    .optional()
    .describe(
      "Pins Docker Engine to this version, or to a prefix such as 29, and holds its packages. New machines install it from Docker's repository, and belt up upgrades the other machines. A major version that belt does not know yet must be pinned here. Default: installed engines from 20.10 on are left alone, and new machines get the version that the cluster runs.",
    ),
  install: z
    .enum(["auto", "docker", "distro", "never"])
    .default("auto")
    .describe(
      "Where Docker Engine is installed from. docker uses Docker's repository, and distro the distribution's package; auto uses the distribution's package unless it has a known fault; never expects an engine to be installed already.",
    ),
  api: z
    .enum(["members", "operators", "loopback", "off"])
    .default("members")
    .describe(
      "Who can reach the Docker API with TLS on port 2376: the cluster's machines (members), those and the networks in firewall.operators (operators), only the machine itself (loopback), or nobody (off).",
    ),
  daemon: daemonKeys.default({}).describe("Additional settings for /etc/docker/daemon.json, such as log-driver."),
  mirrors: z.array(mirror).default([]).describe("The URLs of registry mirrors for images from Docker Hub."),
  proxy: proxy
    .optional()
    .describe(
      "The HTTP proxy that the engines use to pull images, and that apt uses to install the engine. Default: each machine's own proxy settings.",
    ),
  registries: z
    .array(registry)
    .refine((all) => new Set(all.map(({ server }) => server)).size === all.length, {
      error: "must not name a registry twice",
    })
    .default([])
    .describe(
      "The registries that root's docker client is logged in to on every machine. Services do not use these logins.",
    ),
});
