import { z } from "zod";
import { Secret } from "../../../util/secret.ts";
import { explained } from "../../cloud/api/explain.ts";
import { CallFailed } from "../../cloud/api/fault.ts";
import type { ApiReply } from "../../cloud/api/json-api.ts";
import { parsedReply } from "../../cloud/api/send.ts";
import { didYouMean } from "../../cloud/check.ts";
import { isPrivateWay } from "../../cloud/endpoint.ts";
import { unusable } from "./clouds-file.ts";
import { explainer, loginError } from "./errors.ts";
import type { Login } from "./login.ts";

/** The services that belt calls: their types in the catalog, the official one first, and the versions of their APIs. */
export const services = {
  compute: { name: "Nova", types: ["compute"], path: "/v2.1", microversion: "compute 2.60" },
  network: { name: "Neutron", types: ["network"], path: "/v2.0", microversion: undefined },
  image: { name: "Glance", types: ["image"], path: "/v2", microversion: undefined },
  volume: { name: "Cinder", types: ["block-storage", "volumev3", "volume"], path: "/v3", microversion: "volume 3.42" },
} as const;

export type Service = keyof typeof services;

/** A token, and what Keystone says about it. */
export interface Session {
  readonly token: Secret;
  /** How long it is valid, by Keystone's own clock. */
  readonly lifeMs: number;
  readonly projectId: string;
  readonly roles: readonly string[];
  readonly region: string;
  /** What a service's paths are appended to. @throws BeltError `provider.requirements` if the cloud lacks the service. */
  endpoint(service: Service): string;
}

const endpointSchema = z.object({
  interface: z.string(),
  url: z.string(),
  region_id: z.string().nullish(),
  region: z.string().nullish(),
});

const tokenSchema = z.object({
  issued_at: z.string(),
  expires_at: z.string(),
  project: z.object({ id: z.string() }).optional(),
  roles: z.array(z.object({ name: z.string() })).default([]),
  catalog: z.array(z.object({ type: z.string(), endpoints: z.array(endpointSchema).default([]) })).default([]),
});

type Catalog = z.infer<typeof tokenSchema>["catalog"];

/**
 * Logs in.
 *
 * @param post sends the login's request to Keystone at this endpoint.
 * @throws BeltError `provider.requirements` for credentials, a project or a region that cannot be used.
 */
export async function logIn(
  login: Login,
  wantedRegion: string | undefined,
  post: (endpoint: string) => Promise<ApiReply>,
): Promise<Session> {
  const { token, about } = await explained(explainer, { doing: "issue a token" }, async () => {
    const { body, headers } = await post(withVersion(checked(login, login.authUrl), "/v3"));
    const text = headers.get("x-subject-token");
    if (!text) throw new CallFailed({ kind: "unreadable", reason: "it has no token" });
    return { token: new Secret(text), about: parsedReply(z.object({ token: tokenSchema }), body).token };
  }).catch((error: unknown) => {
    throw loginError(error, login) ?? error;
  });
  if (!about.project)
    throw unusable(
      `no OpenStack project is named in ${login.source}`,
      "Set OS_PROJECT_NAME, or project_name under auth in clouds.yaml.",
    );
  const region = regionIn(about.catalog, wantedRegion ?? login.region);
  return {
    token,
    lifeMs: Date.parse(about.expires_at) - Date.parse(about.issued_at),
    projectId: about.project.id,
    roles: about.roles.map(({ name }) => name.toLowerCase()),
    region,
    endpoint: (service) => endpointIn(about.catalog, region, service, login),
  };
}

function regionOf({ region_id, region }: z.infer<typeof endpointSchema>): string {
  return region_id ?? region ?? "";
}

/** A guess among several regions would make a cluster's machines seem lost when the catalog changes. */
function regionIn(catalog: Catalog, wanted: string | undefined): string {
  const all = [
    ...new Set(catalog.flatMap(({ type, endpoints }) => (type === "compute" ? endpoints.map(regionOf) : []))),
  ];
  if (all.length === 0) return wanted ?? "";
  const region = wanted ?? (all.length === 1 ? all[0] : undefined);
  if (region !== undefined && all.includes(region)) return region;
  const hint = `Set openstack.region in the cluster file to one of ${all.join(", ")}.`;
  if (region === undefined) throw unusable("this OpenStack cloud has several regions, and none is chosen", hint);
  throw unusable(`this OpenStack cloud has no region ${region} with servers`, didYouMean(region, all, hint));
}

function endpointIn(catalog: Catalog, region: string, service: Service, login: Login): string {
  const { name, types, path } = services[service];
  const here = types
    .flatMap((wanted) => catalog.flatMap(({ type, endpoints }) => (type === wanted ? endpoints : [])))
    .filter((one) => regionOf(one) === region);
  const url = login.override(types[0]) ?? here.find((one) => one.interface === login.interface)?.url;
  if (url !== undefined) return withVersion(checked(login, url), path);
  const missing = `this OpenStack cloud has no ${types[0]} service (${name})${region && ` in the region ${region}`}`;
  if (here.length > 0)
    throw unusable(`${missing} with the interface ${login.interface}`, `Set OS_INTERFACE to ${here[0]?.interface}.`);
  throw unusable(
    missing,
    service === "volume"
      ? "Use no disks, no openstack.bootVolume and a size with a disk of its own, or choose another region."
      : "Choose another region or cloud. See what this one has: openstack catalog list",
  );
}

/** Catalogs name an API without a version or with an older one, and some add the project's id. */
function withVersion(url: string, version: string): string {
  const [, root = "", project = ""] = /^(.*?)(?:\/v\d(?:\.\d+)?(\/[^/]+)?)?\/*$/.exec(url) ?? [];
  return `${root}${version}${project}`;
}

/** Calls carry the password, the token, and the first host key of each machine. */
function checked({ isInsecure, source }: Login, text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (!url || !/^https?:$/.test(url.protocol) || url.username !== "" || url.password !== "")
    throw unusable(
      `an address of OpenStack in ${source} or in the cloud's catalog is not a URL such as https://cloud.example:5000/v3`,
      "Take auth_url from the clouds.yaml or openrc file that your cloud's dashboard offers.",
    );
  if (isInsecure || isPrivateWay(url)) return text.trim();
  throw unusable(
    `OpenStack at ${url.origin} would get credentials and host keys unencrypted`,
    "Use its https:// address. If you trust the whole network in between, set OS_INSECURE=true, or verify: false in clouds.yaml.",
  );
}
