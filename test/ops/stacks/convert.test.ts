import { describe, expect, it } from "vitest";
import { listTemplates, readTemplate } from "../../../src/config/templates.ts";
import { requireImages } from "../../../src/ops/stacks/compose/convert.ts";
import { hintFor } from "../../../src/ops/stacks/compose/refusals.ts";
import { container, imageOf, isMigration, nameOf, referencesIn, valueAt } from "../../../src/swarm/stacks/spec.ts";
import { runProcess } from "../../../src/util/process/processes.ts";
import { convert, web } from "../../support/convert-files.ts";

describe("depends_on", () => {
  const job = "{ image: localhost:1/web:1, deploy: { mode: replicated-job } }";
  const text = `x-app: &app
  image: localhost:1/web:1
  depends_on: &needs
    # first
    migrate:
      condition: service_completed_successfully # or nothing changes
    cache: { condition: service_started }
    absent: { condition: service_started, required: false }

  hostname: app
services:
  web:
    <<: *app
    secrets: [key]
  worker: { image: localhost:1/web:1, depends_on: *needs }
  migrate: ${job}
  cache: { image: localhost:1/web:1 }
  db:
    image: localhost:1/web:1
secrets: { key: { file: key.txt } }
`;

  it.each(["\n", "\r\n"])("is read through anchors and from several files, with the line end %j", async (end) => {
    const more = "services:\n  migrate:\n    depends_on:\n      db:\n        condition: service_healthy\n    user: me";
    const files = { "a.yml": text.replaceAll("\n", end), "b.yml": more, "key.txt": "hush" };
    const { objects, needs, warnings } = await convert(files, { files: ["a.yml", "b.yml"] });
    const both = ["shop_migrate", "shop_cache"];
    expect(Object.fromEntries(needs)).toEqual({ shop_web: both, shop_worker: both, shop_migrate: ["shop_db"] });
    const specs = objects.map(({ spec }) => spec);
    expect(specs.filter(isMigration)).toMatchObject([
      { Name: "shop_migrate", TaskTemplate: { RestartPolicy: { Condition: "none" }, ContainerSpec: { User: "me" } } },
    ]);
    expect(
      valueAt(
        specs.find(({ Name }) => Name === "shop_web"),
        ...container,
        "Hostname",
      ),
    ).toBe("app");
    expect(warnings).toEqual(
      ["web", "worker"].map((name) => expect.stringContaining(`a.yml:7: ${name} does not wait for cache`)),
    );
  });

  it("as a list makes no migration", async () => {
    const { objects, needs } = await convert({
      "a.yml": `services:\n  web: { image: localhost:1/web:1, depends_on: [migrate] }\n  migrate: ${job}`,
    });
    expect([objects.filter(({ spec }) => isMigration(spec)), needs.size]).toEqual([[], 0]);
  });

  it.each([
    ["mode: replicated-job", "replicas: 1", "a.yml:5: web waits for migrate to complete, but migrate is not a job"],
    ["cache: { condition", "cash: { condition", "a.yml:7: web depends on cash, which the Compose files do not define"],
    ["service_started", "started", "a.yml:7: the condition on which web depends on cache is unknown"],
    ["replicated-job }", "replicated-job }, depends_on: [web]", "web depends on migrate, and so on itself"],
    ["    secrets: [key]", "    mem_limit: 1g", "a.yml:14: services.web.mem_limit is not allowed"],
  ])("with %j changed to %j is refused", async (from, to, message) => {
    await expect(convert({ "a.yml": text.replace(from, to), "key.txt": "hush" })).rejects.toThrow(message);
  });
});

describe("Docker's converter", () => {
  it("merges files, keeps $$, and takes external objects on trust", async () => {
    const rest =
      "networks: { edge: { external: true } }\nsecrets: { own: { file: own.txt }, other: { external: true } }";
    const files = {
      "a.yml": web(`command: [echo, $$HOME, "\${A}", "\${B}"]\n    networks: [edge]\n    secrets: [own, other]`, rest),
      'b,"c".yml': web("restart: always").replace("web:1", "web:2"),
      "own.txt": "hush",
      "vars.env": "A=file\nB=file\n",
    };
    const env = { B: "shell", DOCKER_CONTEXT: "gone", DOCKER_TLS_VERIFY: "1", DOCKER_HOST: "tcp://127.0.0.1:1" };
    const { objects, warnings } = await convert(files, { files: ["a.yml", 'b,"c".yml'], envFiles: ["vars.env"] }, env);
    expect(objects.map(({ kind, spec }) => `${kind} ${nameOf(spec)}`)).toEqual(["secret shop_own", "service shop_web"]);
    const { spec = {} } = objects[1] ?? {};
    expect(imageOf(spec)).toBe("localhost:1/web:2");
    expect(valueAt(spec, ...container, "Args")).toEqual(["echo", "$HOME", "file", "shell"]);
    expect(referencesIn(spec).map(({ name }) => name)).toEqual(["edge", "other", "shop_own"]);
    expect(warnings).toEqual(["Ignoring unsupported options: restart"]);
  });

  it("gives the client's own login only on request", async () => {
    const files = {
      "a.yml": web(""),
      "config.json": JSON.stringify({ auths: { "localhost:1": { auth: btoa("me:pw") } } }),
    };
    const loginWith = async (options: object) => (await convert(files, options)).objects.at(-1)?.login?.reveal();
    expect(await loginWith({})).toBeUndefined();
    expect(Buffer.from((await loginWith({ withRegistryAuth: true })) ?? "", "base64url").toString()).toContain('"pw"');
  });

  it.each([
    [web("", "name: shop"), "argument of the command"],
    [web("depends_on: { db: { condition: service_healthy } }"), "Remove depends_on"],
    [web("", "secrets: { s: { environment: S, file: a.yml } }"), "exactly one source"],
    [web("mem_limit: 1g"), "deploy.resources.limits.memory"],
    [web("extends: { service: base }"), "anchor"],
    [web("profiles: [debug]"), "file of their own"],
    [web("env_file: [{ path: a.env }]"), "plain strings"],
    [web('ports: [{ target: 80, published: "80" }]'), "without quotes"],
    [web("deploy: { resources: { limits: { cpus: 0.5 } } }"), "in quotes"],
    [web("imgae: x"), "remove imgae"],
    [web("", "secrets: { s: { file: gone.txt } }"), "relative to the first file"],
    ['version: "3.9"\nservices: { web: { build: . } }', "does not build images"],
    ['version: "3.9"\nservices: {}', "belt stack rm shop"],
  ])("refuses %j with a way out", async (text, hint) => {
    const checked = convert({ "a.yml": text }).then((converted) => requireImages(converted, { files: ["a.yml"] }));
    await expect(checked).rejects.toMatchObject({
      code: "usage.invalid",
      message: expect.stringMatching(/^a\.yml: /),
      hint: expect.stringContaining(hint),
    });
  });

  it.each([
    "services:\n  web:\n    image: localhost:1/web:1",
    "# shop\r\n---\r\n  services:\r\n    web: { image: localhost:1/web:1 }\r\n",
    '{"services": {"web": {"image": "localhost:1/web:1"}}}',
  ])("gives %j a version for a client that insists on one", async (text) => {
    const insisting = async (argv, options) =>
      options.stdin.includes("version")
        ? await runProcess(argv, options)
        : { code: 1, stdout: "", stderr: "unsupported Compose file version: 1.0\n" };
    const files = { "a.yml": text, "b.yml": "services: { web: { user: me } }" };
    const { objects } = await convert(files, { files: ["a.yml", "b.yml"] }, {}, insisting);
    expect(objects.at(-1)?.spec).toMatchObject({
      TaskTemplate: { ContainerSpec: { Image: "localhost:1/web:1", User: "me" } },
    });
  });

  it("blames the client, and not the file, for a job that it does not know", () => {
    expect(hintFor("service migrate: Unknown mode: replicated-job")).toContain("Install a newer one");
    expect(hintFor("service migrate: Unknown mode: job")).toContain("Correct the file");
  });

  it.each(listTemplates("stack"))("accepts the template $name as it is", async ({ text }) => {
    const secrets = [...text.matchAll(/file: \.\/([\w.-]+)/g)].map(([, name]) => [name, "secret"]);
    const env = { DATA_NODE: "node1", ACME_EMAIL: "me@example.com" };
    const { objects, warnings } = await convert({ "a.yml": text, ...Object.fromEntries(secrets) }, {}, env);
    expect(warnings).toEqual([]);
    expect(objects.filter(({ kind }) => kind === "service")).toHaveLength(text.match(/^ {4}image:/gm)?.length ?? 0);
  });

  it.each([
    [{}, "host"],
    [{ PORT_MODE: "ingress" }, "ingress"],
  ])("with %j, the template traefik publishes its ports in the mode %s", async (more, PublishMode) => {
    const env = { DATA_NODE: "node1", ACME_EMAIL: "me@example.com", ...more };
    const { objects } = await convert({ "a.yml": readTemplate("traefik", "stack").text }, {}, env);
    const { spec = {} } = objects.find((one) => nameOf(one.spec) === "shop_proxy") ?? {};
    const ports = [80, 443].map((PublishedPort) => ({ PublishedPort, PublishMode }));
    expect(valueAt(spec, "EndpointSpec", "Ports")).toMatchObject(ports);
  });
});
