import { z } from "zod";
import { readTextIfThere } from "../../../util/fs/files.ts";
import type { OwnTls } from "../../../util/net/own-tls.ts";
import { Secret } from "../../../util/secret.ts";
import { decodeText } from "../../../util/text/decode.ts";
import type { HandedLogin } from "../../account.ts";
import type { ProviderContext } from "../../provider.ts";
import { optionsOf } from "../options.ts";
import { type CloudEntry, readCloudEntry, unusable } from "./clouds-file.ts";

type Env = ProviderContext["env"];

/** Everything that is needed to call a cloud. */
export interface Login {
  /** Where it was found, for messages. */
  readonly source: string;
  readonly authUrl: string;
  /** What proves the identity, for messages: "the password of the user demo". */
  readonly proof: string;
  readonly secret: Secret;
  /** The body of Keystone's call for a token. */
  readonly request: Secret<object>;
  readonly region: string | undefined;
  readonly interface: string;
  /** Whether the user has given up on a protected connection. */
  readonly isInsecure: boolean;
  readonly tls: OwnTls | undefined;
  /** The URL that replaces the catalog's for a type of service, if any. */
  override(type: string): string | undefined;
}

/** The keys of `clouds.yaml` that a variable `OS_KEY` also sets. */
const keys = [
  ...["auth_url", "auth_type", "region_name", "interface", "endpoint_type", "cacert", "cert", "key", "insecure"],
  ...["username", "user_id", "password", "token", "user_domain_name", "user_domain_id", "default_domain"],
  ...["project_name", "project_id", "project_domain_name", "project_domain_id", "tenant_name", "tenant_id"],
  ...["domain_name", "domain_id", "default_domain_name", "default_domain_id", "trust_id"],
  ...["application_credential_id", "application_credential_name", "application_credential_secret"],
  ...["compute", "network", "image", "block_storage"].map((type) => `${type}_endpoint_override`),
];

/** The variables that the provider reads. */
export const variables = ["OS_CLOUD", "OS_CLIENT_CONFIG_FILE", "OS_CLIENT_SECURE_FILE", ...keys.map(variableOf)];

/** Holds a whole login as JSON, with the text of its certificates: an installed watcher has none of this host's files. */
const handedVariable = "BELT_OPENSTACK_CREDENTIALS";

/** The keys of a login, with PEM text in place of the names of files. */
const gatheredSchema = z.object({ source: z.string(), values: z.record(z.string(), z.string()) });
type Gathered = z.infer<typeof gatheredSchema> & { readonly gaps?: CloudEntry["gaps"] | undefined };

/** Finds the login as the `openstack` client does: variables go before `clouds.yaml`. @throws BeltError `provider.requirements` */
export async function findLogin(env: Env, options: unknown): Promise<Login> {
  return loginOf(await gather(env, options));
}

/** The login for a watcher on another host. @throws BeltError `provider.requirements` */
export async function handOver(env: Env, options: unknown): Promise<HandedLogin> {
  const gathered = await gather(env, options);
  const { proof } = loginOf(gathered);
  if (methodOf(gathered) === "token")
    throw unusable("a watcher cannot use an OpenStack token, because that expires", credentialHint);
  return {
    what: `${proof}, for OpenStack`,
    variables: { [handedVariable]: JSON.stringify({ source: "the watcher's credentials", values: gathered.values }) },
  };
}

const credentialHint = "Use an application credential: belt policy openstack";

async function gather(env: Env, options: unknown): Promise<Gathered> {
  const handed = env[handedVariable];
  if (handed) return parseHanded(handed);
  const { cloud: name = env["OS_CLOUD"] || undefined, region = variableIn(env, "region_name") } = optionsOf(options);
  const entry = name === undefined && env["OS_AUTH_URL"] ? undefined : await readCloudEntry(env, name, region);
  if (!entry && !env["OS_AUTH_URL"])
    throw unusable(
      "no OpenStack credentials were found: OS_AUTH_URL is not set, and no clouds.yaml has a cloud",
      "Download clouds.yaml from your cloud's dashboard to ~/.config/openstack/, or source its openrc file.",
    );
  const isKnown = ([key]: readonly [string, string]): boolean => keys.includes(key) || key === "verify";
  const values = Object.fromEntries(Object.entries(entry?.values ?? {}).filter(isKnown));
  const overriding: string[] = [];
  for (const key of keys) {
    const value = variableIn(env, key);
    if (!value || value === values[key]) continue;
    values[key] = value;
    overriding.push(variableOf(key));
  }
  const changed = overriding.length === 0 ? "" : `, with ${overriding.join(", ")} from the environment`;
  const source = entry ? `${entry.source}${changed}` : "the OS_* variables";
  for (const key of ["cacert", "cert", "key"]) if (values[key]) values[key] = await readPem(key, values[key], source);
  for (const [key, url] of Object.entries(values).filter(([key]) => /^auth_url$|_endpoint_override$/.test(key)))
    values[key] = url.replaceAll("{region_name}", () => {
      const chosen = region ?? values["region_name"];
      if (chosen) return chosen;
      throw unusable(
        `${key} in ${source} has {region_name}, but no region is chosen`,
        "Set OS_REGION_NAME, or openstack.region in the cluster file.",
      );
    });
  return { source, values, gaps: entry?.gaps };
}

/** An openrc file that was saved on Windows leaves a carriage return in each value. */
function variableIn(env: Env, key: string): string | undefined {
  return env[variableOf(key)]?.replace(/\r$/, "") || undefined;
}

function parseHanded(text: string): Gathered {
  try {
    return gatheredSchema.parse(JSON.parse(text));
  } catch {
    throw unusable(`${handedVariable} is damaged`, "Unset it, or install the watcher again: belt watch install");
  }
}

async function readPem(key: string, file: string, source: string): Promise<string> {
  const text = await readTextIfThere(file, 2 ** 22, decodeText);
  if (text?.includes("-----BEGIN ")) return text;
  const name = file.includes("-----BEGIN ") ? "text instead of a file, which" : `${file}, which`;
  throw unusable(
    `${key} in ${source} names ${name} ${text === undefined ? "does not exist" : "is not a PEM file"}`,
    `Set ${variableOf(key)}, or ${key} in clouds.yaml, to the path of a PEM file.`,
  );
}

function loginOf(gathered: Gathered): Login {
  const { source, values } = gathered;
  const { cacert: ca, cert, key = cert, insecure = "", verify = "", region_name: region } = values;
  const isInsecure = /^(true|yes|on|1)$/i.test(insecure) || /^(false|no|off|0)$/i.test(verify);
  return {
    source,
    authUrl: needed(gathered, "auth_url"),
    ...identityOf(gathered),
    region,
    interface: (values["interface"] ?? values["endpoint_type"] ?? "public").toLowerCase().replace(/url$/, ""),
    isInsecure,
    tls: ca || cert || isInsecure ? { ca, cert, key, rejectUnauthorized: !isInsecure } : undefined,
    override: (type) => values[`${type.replaceAll("-", "_")}_endpoint_override`],
  };
}

function methodOf({ source, values }: Gathered): "applicationcredential" | "password" | "token" {
  const { auth_type: type, application_credential_secret: secret, token, password } = values;
  const implied = secret ? "applicationcredential" : token && !password ? "token" : "password";
  const method = type?.replace(/^v3/, "") ?? implied;
  if (method === "applicationcredential" || method === "password" || method === "token") return method;
  throw unusable(`belt cannot log in with the auth_type ${type} of ${source}`, credentialHint);
}

function identityOf(gathered: Gathered): Pick<Login, "proof" | "request" | "secret"> {
  const { values } = gathered;
  const of = (proof: string, secret: string, identity: object, scope?: object) => ({
    proof,
    secret: new Secret(secret),
    request: new Secret({ auth: { identity, scope } }),
  });
  switch (methodOf(gathered)) {
    case "applicationcredential": {
      const { application_credential_id: id, application_credential_name: name } = values;
      const which = id === undefined && name ? { name, user: userOf(gathered) } : undefined;
      const secret = needed(gathered, "application_credential_secret");
      const credential = { ...(which ?? { id: needed(gathered, "application_credential_id") }), secret };
      // It has its project already, and Keystone refuses a scope.
      const identity = { methods: ["application_credential"], application_credential: credential };
      return of(`the application credential ${id ?? name}`, secret, identity);
    }
    case "token": {
      const id = needed(gathered, "token");
      return of("the token", id, { methods: ["token"], token: { id } }, scopeOf(gathered));
    }
    case "password": {
      const [user, password] = [userOf(gathered), needed(gathered, "password")];
      const identity = { methods: ["password"], password: { user: { ...user, password } } };
      const proof = `the password of the user ${values["user_id"] ?? values["username"]}`;
      return of(proof, password, identity, scopeOf(gathered));
    }
  }
}

function userOf(gathered: Gathered): object {
  const { user_id: id } = gathered.values;
  return id ? { id } : { name: needed(gathered, "username"), domain: domainOf(gathered, "user") };
}

/** Without a scope, Keystone takes the user's default project. */
function scopeOf(gathered: Gathered): object | undefined {
  const { tenant_id, tenant_name, project_id: id = tenant_id, project_name: name = tenant_name } = gathered.values;
  const { trust_id: trust } = gathered.values;
  if (trust) return { "OS-TRUST:trust": { id: trust } };
  if (id) return { project: { id } };
  return name ? { project: { name, domain: domainOf(gathered, "project") } } : undefined;
}

function domainOf({ values }: Gathered, of: "project" | "user"): object {
  for (const prefix of [`${of}_`, "", "default_", "user_"]) {
    const [id, name] = [values[`${prefix}domain_id`], values[`${prefix}domain_name`]];
    if (id || name) return id ? { id } : { name };
  }
  return { id: values["default_domain"] ?? "default" };
}

function needed({ source, values, gaps }: Gathered, key: string): string {
  const value = values[key];
  if (value) return value;
  const gap = (key === "auth_url" && gaps?.profile) || gaps?.secure;
  throw unusable(
    `OpenStack's ${key} is missing from ${source}${gap ? `; ${gap}` : ""}`,
    `Set ${variableOf(key)}, or ${key} under auth in clouds.yaml.`,
  );
}

function variableOf(key: string): string {
  return `OS_${key.toUpperCase()}`;
}
