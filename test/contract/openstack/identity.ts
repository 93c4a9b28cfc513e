import { expect } from "vitest";
import type { Json } from "../../support/clouds/openstack/client.ts";
import { type It, outcome, type Sandbox } from "./sandbox.ts";

const noPassword = "needs a login with a password";

function logIn({ api }: Sandbox, method: string, proof: object, scope?: object) {
  const auth = { identity: { methods: [method], [method]: proof }, scope };
  return api.call("identity", "POST", "/auth/tokens", { auth }, { "x-auth-token": "" });
}

/** Logins, tokens and the catalog. */
export function describeIdentity(it: It): void {
  it("gives a token with its project, its roles and its times", ({ sandbox: { api } }) => {
    const { project, roles, issued_at, expires_at } = api.token;
    expect(api.tokenId).not.toBe("");
    expect(project).toMatchObject({ id: expect.any(String), name: expect.any(String) });
    expect(roles).toContainEqual(expect.objectContaining({ name: "member" }));
    expect(issued_at).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/);
    expect(Date.parse(expires_at)).toBeGreaterThan(Date.parse(issued_at));
  });

  it("lists Neutron and Glance without a version, and Cinder with the project", ({ sandbox: { api } }) => {
    expect(api.urlOf("network")).not.toMatch(/v2/);
    expect(api.urlOf("image")).not.toMatch(/v2/);
    expect(api.urlOf("compute")).toMatch(/\/v2\.1/);
    expect(api.urlOf("volume")).toMatch(new RegExp(`/v3/${api.token.project.id}$`));
    const [endpoint] = api.token.catalog.flatMap(({ endpoints }: Json) => endpoints);
    expect(endpoint).toMatchObject({ region: endpoint.region_id, interface: expect.any(String) });
  });

  it("refuses a wrong password and an unknown project alike, and a name without a domain", async ({
    sandbox,
    skip,
  }) => {
    const { identity, scope } = sandbox.api.auth;
    skip(!identity.password, noPassword);
    const { user } = identity.password;
    const wrong = await logIn(sandbox, "password", { user: { ...user, password: "wrong" } }, scope);
    const unknown = await logIn(sandbox, "password", { user }, { project: { id: "unknown" } });
    expect(outcome(wrong)).toBe("401 error");
    expect(unknown.body).toEqual(wrong.body);
    const bare = { name: sandbox.api.token.user.name, password: user.password };
    expect(outcome(await logIn(sandbox, "password", { user: bare }, scope))).toBe("400 error");
    expect(outcome(await logIn(sandbox, "password", { user }, { project: { name: "any" } }))).toBe("400 error");
  });

  it("grants a login without a scope, but with no catalog", async ({ sandbox, skip }) => {
    skip(!sandbox.api.auth.identity.password, noPassword);
    const { status, body } = await logIn(sandbox, "password", sandbox.api.auth.identity.password);
    expect([status, body.token.catalog, body.token.project]).toEqual([201, undefined, undefined]);
  });

  it("trades a token for one that ends no later, and answers a bad one with 404", async ({ sandbox, skip }) => {
    const { auth, token, tokenId } = sandbox.api;
    skip(!auth.identity.password, noPassword);
    const { headers, body } = await logIn(sandbox, "token", { id: tokenId }, auth.scope);
    expect(headers.get("x-subject-token")).not.toBe(tokenId);
    expect(body.token).toMatchObject({ expires_at: token.expires_at, project: { id: token.project.id } });
    expect(outcome(await logIn(sandbox, "token", { id: "bad" }, auth.scope))).toBe("404 error");
  });

  it("takes an application credential by id, or by name and user, and never with a scope", async ({
    sandbox,
    skip,
  }) => {
    const { auth, token } = sandbox.api;
    skip(!auth.identity.password, noPassword);
    await using credential = await sandbox.subject.credential();
    const { id, name, secret } = credential;
    const attempt = (proof: object, scope?: object) => logIn(sandbox, "application_credential", proof, scope);
    expect((await attempt({ id, secret })).body.token.project.id).toBe(token.project.id);
    expect(outcome(await attempt({ name, secret, user: { id: token.user.id } }))).toBe("201");
    expect(outcome(await attempt({ name, secret }))).toBe("400 error");
    expect(outcome(await attempt({ id, secret }, auth.scope))).toBe("401 error");
    expect(outcome(await attempt({ id, secret: "wrong" }))).toBe("401 error");
    expect(outcome(await attempt({ id: "unknown", secret }))).toBe("404 error");
  });

  it("has each service refuse a bad token, Glance with a web page", async ({ sandbox: { api } }) => {
    const bad = { "x-auth-token": "bad" };
    expect(outcome(await api.call("compute", "GET", "/limits", undefined, bad))).toBe("401 error");
    expect(outcome(await api.call("volume", "GET", "/limits", undefined, bad))).toBe("401 error");
    expect(outcome(await api.call("network", "GET", "/networks", undefined, bad))).toBe("401 error");
    const page = await api.call("image", "GET", "/v2/images", undefined, bad);
    expect(page).toMatchObject({ status: 401, body: expect.stringContaining("<html>") });
  });
}
