import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, test } from "vitest";
import { createAuthority } from "../../../src/pki/create-authority.ts";
import { findLogin } from "../../../src/providers/openstack/api/login.ts";
import { openstack } from "../../../src/providers/openstack/index.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { aCloudRequest, signal, specOf } from "../../support/cloud-requests.ts";
import { account } from "../../support/clouds/openstack/keystone.ts";
import { openOpenStackOn, openOpenStackRig } from "../../support/openstack.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const logins = "POST /identity/v3/auth/tokens";
const { user, project, credential } = account;

/** A fake cloud, and a home folder from which belt sees none of the fake's variables. */
async function openHome(options = {}) {
  const [rig, home] = [await openOpenStackRig(options), await temporaryFolder()];
  const folder = path.join(home.path, ".config/openstack");
  await mkdir(folder, { recursive: true });
  const open = (env, block) => openOpenStackOn({ env: {} }, rig.network.clock, { env, block });
  return {
    ...rig,
    url: rig.fake.env.OS_AUTH_URL,
    env: { HOME: home.path },
    write: async (name, text) => writeFile(path.join(folder, name), text).then(() => path.join(folder, name)),
    /** "ok", or the error of a list with its hint. */
    list: async (env = {}, block = {}) =>
      (await open({ HOME: home.path, ...env }, block)).list("c1", signal).then(
        () => "ok",
        ({ message, hint }) => `${message} | ${hint}`.replaceAll(folder, "~"),
      ),
    [Symbol.asyncDispose]: async () => {
      await rig[Symbol.asyncDispose]();
      await home[Symbol.asyncDispose]();
    },
  };
}

const entry = (url, more = `password: ${user.password}`) =>
  `{ auth: { auth_url: "${url}", username: ${user.name}, project_name: ${project.name}, ${more} } }`;

test("takes the only cloud of clouds.yaml, and one of several by OS_CLOUD or by the cluster file", async () => {
  await using home = await openHome();
  expect(await home.list()).toMatch(/^no OpenStack credentials were found/);
  await home.write("clouds.yaml", `clouds:\n  campus: ${entry(home.url)}\n`);
  expect(await home.list()).toBe("ok");
  await home.write(
    "clouds.yaml",
    `clouds:\n  campus: ${entry(home.url)}\n  other: ${entry(home.url, "password: no")}\n`,
  );
  expect(await home.list()).toMatch(/^~\/clouds.yaml has several clouds \| .* one of campus, other/);
  expect(await home.list({ OS_CLOUD: "campus" })).toBe("ok");
  expect(await home.list({ OS_CLOUD: "other" }, { cloud: "campus" })).toBe("ok");
  expect(await home.list({ OS_CLOUD: "campos" })).toMatch(/has no cloud campos \| Did you mean campus\?/);
});

test("joins clouds.yaml with secure.yaml and a profile, and lets variables go first, which an error names", async () => {
  await using home = await openHome();
  await home.write("clouds-public.yaml", `public-clouds: { host: { auth: { auth_url: "${home.url}" } } }`);
  await home.write(
    "clouds.yml",
    `clouds: { a: { profile: host, auth: { username: ${user.name}, project_id: ${project.id} } } }`,
  );
  expect(await home.list()).toMatch(
    /^OpenStack's password is missing from the cloud a in ~\/clouds.yml \| Set OS_PASSWORD/,
  );
  expect(await home.list({ OS_PASSWORD: user.password })).toBe("ok");
  await home.write("secure.yaml", `clouds: { a: { auth: { password: ${user.password} } } }`);
  expect(await home.list()).toBe("ok");
  expect(await home.list({ OS_PASSWORD: "of-another-cloud" })).toMatch(
    /^OpenStack rejected the password of the user operator from the cloud a in .*, with OS_PASSWORD from the environment/,
  );
});

test("takes the values of the chosen region, and fills its name into URLs", async () => {
  await using home = await openHome();
  await home.write(
    "clouds.yaml",
    `clouds:
  a:
    auth: { auth_url: "http://localhost:1/{region_name}", username: me, password: secret, project_id: common }
    regions: [{ name: north, values: { interface: internal } }, { name: south, values: { auth: { project_id: own } } }, west]`,
  );
  const login = async (env = {}, block = {}) => {
    const found = await findLogin({ ...home.env, ...env }, block);
    return `${path.basename(found.authUrl)} ${found.interface} ${found.request.reveal().auth.scope.project.id}`;
  };
  expect(await login()).toBe("north internal common");
  expect(await login({ OS_REGION_NAME: "south" })).toBe("south public own");
  expect(await login({ OS_REGION_NAME: "south" }, { region: "west" })).toBe("west public common");
  expect(await login({ OS_PROJECT_ID: "given" }, { region: "south" })).toBe("south public given");
  await home.write("clouds.yaml", `clouds: { a: ${entry("http://localhost:1/{region_name}")} }`);
  expect(await home.list()).toContain("has {region_name}, but no region is chosen");
});

test.each([
  ["default_domain_name: lab", { name: "lab" }, { name: "lab" }],
  ["default_domain_id: d1, user_domain_name: staff", { name: "staff" }, { id: "d1" }],
])("finds the domains of user and project in %s", async (keys, ofUser, ofProject) => {
  await using home = await openHome();
  await home.write("clouds.yaml", `clouds: { a: ${entry(home.url, `password: secret, ${keys}`)} }`);
  const { identity, scope } = (await findLogin(home.env, {})).request.reveal().auth;
  expect([identity.password.user.domain, scope.project.domain]).toEqual([ofUser, ofProject]);
});

test("names an unknown profile, or a secure.yaml for other clouds, beside the key that is missing", async () => {
  await using home = await openHome();
  await home.write(
    "clouds.yaml",
    `clouds: { a: { profile: vendor, auth: { username: ${user.name}, project_id: ${project.id} } } }`,
  );
  await home.write("secure.yaml", "clouds: { b: { auth: { password: other } } }");
  expect(await home.list()).toMatch(/auth_url is missing .*; its profile vendor is in no clouds-public.yaml/);
  const env = { OS_CLOUD: "a", OS_AUTH_URL: home.url };
  expect(await home.list(env)).toMatch(/password is missing .*secure.yaml has no cloud a, only b/);
  expect(await home.list({ ...env, OS_PASSWORD: user.password })).toBe("ok");
});

test("sends a password as it is spelled, and quotes none from a file that is not YAML", async () => {
  await using home = await openHome();
  await home.write("clouds.yaml", `clouds:\n  a: ${entry(home.url, "password: 0012e3")}\n`);
  await home.list();
  expect(home.fake.ledger.calls(logins)[0].call.body.auth.identity.password.user.password).toBe("0012e3");
  await home.write("clouds.yaml", "clouds:\n  a:\n    auth:\n      password: *my-secret\n");
  expect(await home.list()).toMatch(/^~\/clouds.yaml:4: this is not valid YAML \| (?!.*my-secret)/);
});

test.each([
  ["its id", { OS_AUTH_TYPE: "v3applicationcredential", OS_APPLICATION_CREDENTIAL_ID: credential.id }],
  ["its name", { OS_APPLICATION_CREDENTIAL_NAME: credential.name, OS_USERNAME: user.name }],
])("logs in with an application credential by %s, although a project is named", async (_, env) => {
  await using home = await openHome();
  const more = { OS_AUTH_URL: home.url, OS_PROJECT_NAME: project.name };
  expect(await home.list({ ...env, ...more, OS_APPLICATION_CREDENTIAL_SECRET: credential.secret })).toBe("ok");
});

test("takes Keystone's address in any version, an openrc from Windows, and the old names of variables", async () => {
  await using home = await openHome();
  const { OS_PROJECT_NAME, ...env } = home.fake.env;
  for (const end of ["", "/", "/v3/", "/v2.0"])
    expect(
      await home.list({ ...env, OS_TENANT_NAME: OS_PROJECT_NAME, OS_AUTH_URL: home.url.replace("/v3", end) }),
    ).toBe("ok");
  const withReturns = Object.entries(home.fake.env).map(([name, value]) => [name, `${value}\r`]);
  expect(await home.list(Object.fromEntries(withReturns))).toBe("ok");
});

test.each([
  [{ OS_AUTH_TYPE: "v3oidcpassword" }, /cannot log in with the auth_type v3oidcpassword .* application credential/],
  [
    { OS_APPLICATION_CREDENTIAL_ID: "f00", OS_APPLICATION_CREDENTIAL_SECRET: "its-secret" },
    /rejected the application credential f00/,
  ],
  [{ OS_AUTH_TYPE: "token", OS_TOKEN: "has-expired" }, /rejected the token/],
  [{ OS_PROJECT_NAME: "" }, /^no OpenStack project is named/],
  [{ OS_REGION_NAME: "regionOne" }, /has no region regionOne .* Did you mean RegionOne\?/],
  [{ OS_INTERFACE: "admin" }, /no compute service \(Nova\) in the region RegionOne with the interface admin/],
  [{ OS_AUTH_URL: "cloud.example:5000" }, /is not a URL/],
  [{ OS_AUTH_URL: "http://cloud.invalid:5000" }, /would get credentials and host keys unencrypted/],
  [{ OS_CACERT: "/nonexistent/ca.pem" }, /names \/nonexistent\/ca.pem, which does not exist/],
])("explains %j", async (env, error) => {
  await using home = await openHome();
  expect(await home.list({ ...home.fake.env, ...env })).toMatch(error);
});

test("sends no token to an unencrypted address in the catalog, and takes another address for it", async () => {
  await using home = await openHome();
  for (const endpoint of home.fake.project.catalog.find(({ type }) => type === "compute").endpoints)
    endpoint.url = "http://controller.invalid:8774/v2.1";
  expect(await home.list(home.fake.env)).toMatch(/^OpenStack at http:\/\/controller.invalid:8774 would get/);
  expect(await home.list({ ...home.fake.env, OS_COMPUTE_ENDPOINT_OVERRIDE: `${home.fake.url}/compute` })).toBe("ok");
});

test("does not guess among several regions, and lets the cluster file's go first", async () => {
  await using home = await openHome();
  home.fake.addRegion("North");
  expect(await home.list({ ...home.fake.env, OS_REGION_NAME: "" })).toMatch(/several regions.* North, RegionOne/);
  expect(await home.list({ ...home.fake.env, OS_REGION_NAME: "North" }, { region: "RegionOne" })).toBe("ok");
});

test("trusts a private authority only if told to, and hands a watcher a login that needs no file", async () => {
  const authority = createAuthority({ commonName: "a campus", clock: systemClock });
  const { certificatePem: cert, keyPem } = authority.issueServer([], ["127.0.0.1"]);
  await using home = await openHome({ tls: { cert, key: keyPem.reveal() } });
  expect(await home.list(home.fake.env)).toMatch(/^cannot verify the certificate .* OS_CACERT/);
  expect(await home.list({ ...home.fake.env, OS_INSECURE: "true" })).toBe("ok");
  await home.write("ca.pem", authority.certificatePem);
  await home.write(
    "clouds.yaml",
    `clouds:\n  a: ${entry(home.url).replace(/}$/, ", cacert: ~/.config/openstack/ca.pem }")}\n`,
  );
  expect(await home.list()).toBe("ok");

  const { what, variables } = await openstack.account.handOver(home.env, { cloud: "a" });
  expect(what).toBe("the password of the user operator, for OpenStack");
  expect(await home.list({ ...variables, HOME: "/nonexistent" }, { cloud: "a" })).toBe("ok");
  const byToken = { OS_AUTH_URL: home.url, OS_TOKEN: "gAAAA" };
  await expect(openstack.account.handOver(byToken, {})).rejects.toThrow("expires");
});

test("renews its token before it expires, and once for all calls when it was revoked", async () => {
  await using rig = await openOpenStackRig();
  const { ledger, project: state } = rig.fake;
  const list = () => rig.provider.list("c1", signal);
  for (let minutes = 0; minutes <= 150; minutes += 5)
    await rig.run(list().then(() => rig.network.clock.sleep(300_000, signal)));
  expect(ledger.counts()[logins]).toBe(3);
  expect(ledger.calls().filter(({ reply }) => reply.status === 401)).toEqual([]);
  state.tokens.clear();
  await rig.run(Promise.all([list(), list(), list()]));
  expect(ledger.counts()[logins]).toBe(4);
});

test("refuses user data with the password of clouds.yaml in it", async () => {
  await using home = await openHome();
  await home.write("clouds.yaml", `clouds:\n  a: ${entry(home.url)}\n`);
  const provider = await openOpenStackOn({ env: home.env }, home.network.clock);
  const options = { image: "debian-13", userData: `#!/bin/sh\nexport P=${user.password}\n` };
  expect(await provider.check(specOf([aCloudRequest("a", { options })]), signal)).toMatchObject([
    { message: "openstack.userData contains the value of the OpenStack secret" },
  ]);
});
