import { z } from "zod";
import type { Call, Reply } from "../call.ts";
import { errorPage, identityError } from "./refusals.ts";
import { nextId, type Operations, type Project, type Service, timeAt } from "./state.ts";

/** Who can log in to a fake. */
export const account = {
  domain: { id: "default", name: "Default" },
  user: { id: "5e1f5e1f5e1f4e1f8e1f5e1f5e1f5e1f", name: "operator", password: "plum-Orbit-57-lantern" },
  project: { id: "c0a1c0a1c0a140a180a1c0a1c0a1c0a1", name: "shops" },
  credential: { id: "ac1dac1dac1d4c1d8c1dac1dac1dac1d", name: "belt", secret: "fern-Quartz-83-harbor" },
  region: "RegionOne",
} as const;

const named = z.object({ id: z.string().optional(), name: z.string().optional() });
const inDomain = named.extend({ domain: named.optional() });
const loginSchema = z.object({
  auth: z.object({
    identity: z.object({
      methods: z.array(z.string()),
      password: z.object({ user: inDomain.extend({ password: z.string() }) }).optional(),
      token: z.object({ id: z.string() }).optional(),
      application_credential: named.extend({ secret: z.string(), user: inDomain.optional() }).optional(),
    }),
    scope: z.object({ project: inDomain }).optional(),
  }),
});
type Login = z.infer<typeof loginSchema>["auth"];

/** Keystone's operations. */
export const keystone: Operations = { "POST /identity/v3/auth/tokens": logIn };

/** The catalog of a cloud that answers at this URL. */
export function catalogAt(url: string, region: string): Service[] {
  const services = [
    ["network", "neutron", "/network"],
    ["compute", "nova", "/compute/v2.1"],
    ["image", "glance", "/image"],
    ["identity", "keystone", "/identity/v3"],
    ["volumev3", "cinderv3", `/volume/v3/${account.project.id}`],
  ] as const;
  return services.map(([type, name, path]) => ({
    type,
    name,
    endpoints: ["internal", "public"].map((side) => ({ region, interface: side, url: `${url}${path}` })),
  }));
}

/** Lets a call through if its token is good for the project. @throws Refusal */
export function checkToken(project: Project, { headers, path }: Call): void {
  if (liveToken(project, headers["x-auth-token"] ?? "")?.isScoped) return;
  throw path.startsWith("/image/") ? errorPage(401, "The token is not good.") : identityError(401);
}

function liveToken(project: Project, id: string) {
  const token = project.tokens.get(id);
  return token && token.expiresMs > project.agenda.nowMs() ? token : undefined;
}

function logIn(project: Project, { body }: Call): Reply {
  const login = loginSchema.safeParse(body).data?.auth;
  if (!login) throw identityError(400, "Invalid input for field identity.");
  const { identity, scope } = login;
  const expiresMs = prove(project, login);
  if (scope && !isOurs(scope.project, "project")) throw identityError(401);
  const isScoped = scope !== undefined || identity.methods.includes("application_credential");
  const id = `gAAAAAB${nextId(project).replaceAll("-", "")}`;
  project.tokens.set(id, { expiresMs, isScoped });
  const { domain, user } = account;
  const token = {
    methods: identity.methods,
    user: { id: user.id, name: user.name, domain },
    issued_at: `${timeAt(project, project.agenda.nowMs())}.000000Z`,
    expires_at: `${timeAt(project, expiresMs)}.000000Z`,
    ...(isScoped ? scopeOf(project) : {}),
  };
  return { status: 201, headers: { "x-subject-token": id }, body: { token } };
}

/** Checks the proof, and says when a token for it expires. */
function prove(project: Project, { identity, scope }: Login): number {
  const { methods, password, token, application_credential: credential } = identity;
  if (methods.includes("token") && token) {
    const old = liveToken(project, token.id);
    if (!old) throw identityError(404, "The token is not known.");
    return old.expiresMs;
  }
  if (methods.includes("password") && password) {
    if (!isOurs(password.user, "user") || password.user.password !== account.user.password) throw identityError(401);
  } else if (methods.includes("application_credential") && credential) {
    const { id, name, user, secret } = credential;
    if (id === undefined && !user) throw identityError(400, "Expecting to find user in application credential.");
    if (id !== undefined && id !== account.credential.id)
      throw identityError(404, `Could not find Application Credential: ${id}.`);
    const isKnown = id !== undefined || (user && isOurs(user, "user") && name === account.credential.name);
    if (!isKnown || secret !== account.credential.secret) throw identityError(401);
    if (scope) throw identityError(401, "Application credentials cannot request a scope.");
  } else throw identityError(401);
  return project.agenda.nowMs() + project.tokenLifeMs;
}

function isOurs({ id, name, domain }: z.infer<typeof inDomain>, kind: "user" | "project"): boolean {
  if (id !== undefined) return id === account[kind].id;
  if (!domain) throw identityError(400, `Expecting to find domain in ${kind}.`);
  return name === account[kind].name && (domain.id === account.domain.id || domain.name === account.domain.name);
}

function scopeOf({ roles, catalog }: Project): object {
  return {
    project: { ...account.project, domain: account.domain },
    roles: roles.map((name) => ({ id: `role-${name}`, name })),
    catalog: catalog.map((service) => ({
      ...service,
      endpoints: service.endpoints.map((endpoint) => ({ ...endpoint, region_id: endpoint.region })),
    })),
  };
}
