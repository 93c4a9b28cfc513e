/** A body as it came: the tests say what is in it. */
export type Json = ReturnType<typeof JSON.parse>;

/** A reply. Its body is a text unless it was JSON. */
export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Json;
}

export type ServiceName = "identity" | "compute" | "image" | "network" | "volume";
type Variables = Readonly<Record<string, string | undefined>>;

/** Plain HTTP to an OpenStack, real or fake, with none of belt's code in between. */
export interface OpenStackApi {
  /** What the login answered. */
  readonly token: Json;
  readonly tokenId: string;
  /** The field `auth` of the login. */
  readonly auth: Json;
  /** The catalog's URL of a service. */
  urlOf(service: ServiceName): string;
  /**
   * A call at the microversions that belt uses. The path comes after the catalog's URL, and for Neutron after `/v2.0`; a link is
   * taken as it is. An empty header is left out.
   */
  call(service: ServiceName, method: string, path: string, body?: unknown, headers?: Variables): Promise<Answer>;
  /** The body of a call that must succeed. */
  must(service: ServiceName, method: string, path: string, body?: unknown): Promise<Json>;
  /** The items on all pages of a list of Nova, Neutron or Cinder. */
  all(service: ServiceName, path: string, key: string, headers?: Variables): Promise<Json[]>;
  /** Looks until it sees what it waits for, and returns that. */
  until<T>(look: () => Promise<T>, isThere: (seen: T) => boolean): Promise<T>;
}

const versions: Partial<Record<ServiceName, string>> = { compute: "compute 2.60", volume: "volume 3.42" };
const mostLooks = 750;

/** Logs in as the OS_* variables say. `pause` lets time pass between two looks. */
export async function connect(env: Variables, pause: () => Promise<void>): Promise<OpenStackApi> {
  const auth = authIn(env);
  const identity = (env["OS_AUTH_URL"] ?? "").replace(/(\/v3)?\/?$/, "/v3");
  const login = await send(`${identity}/auth/tokens`, "POST", { auth }, {});
  if (login.status !== 201) throw new Error(`the login at ${identity} got ${login.status}`);
  const [{ token }, tokenId] = [login.body, login.headers.get("x-subject-token") ?? ""];
  const urlOf = (service: ServiceName) => (service === "identity" ? identity : endpointOf(token, service, env));
  const call: OpenStackApi["call"] = (service, method, path, body, headers) => {
    const url = URL.canParse(path) ? path : `${urlOf(service)}${service === "network" ? "/v2.0" : ""}${path}`;
    return send(url, method, body, { "x-auth-token": tokenId, "openstack-api-version": versions[service], ...headers });
  };
  const must = async (...args: Parameters<typeof call>): Promise<Json> => {
    const { status, body } = await call(...args);
    if (status >= 300) throw new Error(`${args[1]} ${args[2]} got ${status}: ${JSON.stringify(body)}`);
    return body;
  };
  return {
    token,
    tokenId,
    auth,
    urlOf,
    call,
    must,
    all: async (service, path, key, headers) => {
      const items: Json[] = [];
      for (let next: string | undefined = path; next !== undefined;) {
        const page = await must(service, "GET", next, undefined, headers);
        items.push(...page[key]);
        next = nextLink(page[`${key}_links`]);
      }
      return items;
    },
    until: async (look, isThere) => {
      for (let looks = 1; ; looks += 1) {
        const seen = await look();
        if (isThere(seen)) return seen;
        if (looks === mostLooks) throw new Error(`${isThere} never held for ${JSON.stringify(seen)}`);
        await pause();
      }
    },
  };
}

/** The URL of the next page among a page's links. */
export function nextLink(links: readonly { rel: string; href: string }[] = []): string | undefined {
  return links.find(({ rel }) => rel === "next")?.href;
}

async function send(url: string, method: string, body: unknown, more: Variables): Promise<Answer> {
  const given = Object.entries(more).flatMap(([name, value]) => (value ? [[name, value] as const] : []));
  const sent = body === undefined ? {} : { "content-type": "application/json" };
  const response = await fetch(url, {
    method,
    headers: { ...sent, ...Object.fromEntries(given) },
    body: body === undefined ? null : JSON.stringify(body),
  });
  const { status, headers } = response;
  const text = await response.text();
  return { status, headers, body: text && headers.get("content-type")?.includes("json") ? JSON.parse(text) : text };
}

function authIn(env: Variables): object {
  const idOr = (kind: string, byName: object) => (env[`OS_${kind}_ID`] ? { id: env[`OS_${kind}_ID`] } : byName);
  const domainOf = (kind: string) => idOr(`${kind}_DOMAIN`, { name: env[`OS_${kind}_DOMAIN_NAME`] ?? "Default" });
  const user = idOr("USER", { name: env["OS_USERNAME"], domain: domainOf("USER") });
  const secret = env["OS_APPLICATION_CREDENTIAL_SECRET"];
  if (secret) {
    const which = idOr("APPLICATION_CREDENTIAL", { name: env["OS_APPLICATION_CREDENTIAL_NAME"], user });
    return { identity: { methods: ["application_credential"], application_credential: { ...which, secret } } };
  }
  return {
    identity: { methods: ["password"], password: { user: { ...user, password: env["OS_PASSWORD"] } } },
    scope: { project: idOr("PROJECT", { name: env["OS_PROJECT_NAME"], domain: domainOf("PROJECT") }) },
  };
}

function endpointOf({ catalog }: Json, service: ServiceName, env: Variables): string {
  const types = service === "volume" ? ["volumev3", "block-storage"] : [service];
  const [side, region] = [(env["OS_INTERFACE"] ?? "public").replace(/URL$/, ""), env["OS_REGION_NAME"]];
  const endpoint = catalog
    .flatMap((entry: Json) => (types.includes(entry.type) ? entry.endpoints : []))
    .find((one: Json) => one.interface === side && (!region || one.region === region));
  if (!endpoint) throw new Error(`the catalog has no ${side} endpoint of ${service}`);
  return endpoint.url.replace(/\/$/, "");
}
