import { expect, it } from "vitest";
import { crowdedNetworks } from "../../src/ops/stacks/compare/addresses.ts";
import { readyNode } from "../support/swarm/api.ts";
import { useOneStack } from "../support/world/one-stack.ts";

const { deploy, during, behave } = useOneStack();
const app = (rest = {}) => ({ image: "localhost:1/idle:1", ...rest });
const external = { external: true };
const uses = { secrets: ["a", { source: "b" }], configs: ["c"], networks: ["n"] };
const top = {
  secrets: { a: external, b: external, spare: external },
  configs: { c: external },
  networks: { n: external },
};
const missing = ["secret a", "secret b", "config c", "network n"];

it("names all missing external objects and all refused names at once", async () => {
  const { error, writes } = await during(() => deploy({ "w.w": app(uses), ["x".repeat(60)]: app() }, {}, top));
  for (const part of [...missing, "name shop_w.w", "longer than 63"]) expect(error.message).toContain(part);
  expect([error.code, error.hint.match(/Create it/g).length, writes]).toEqual(["usage.invalid", 4, []]);
});

it("names missing files, variables and external objects together with refused keys", async () => {
  const web = app({ ...uses, env_file: ["1.env", "2.env"], mem_limit: "1g", user: `\${ONE:?}:\${TWO:?}` });
  const secrets = { ...top.secrets, f: { file: "f.txt" }, v: { environment: "THREE" } };
  const { error } = await during(() => deploy({ web }, {}, { ...top, secrets }));
  for (const part of [...missing, "1.env", "2.env", "f.txt", "ONE", "TWO", "THREE", "mem_limit"])
    expect(error.message).toContain(part);
  expect(error.message).not.toContain("spare");
});

it("warns of Traefik's labels on containers, and passes on the conversion's warnings", async () => {
  const [labels, warnings] = [{ "traefik.enable": "true" }, []];
  await deploy(
    { web: app({ labels, restart: "always" }), api: app({ deploy: { labels } }) },
    { onWarning: (one) => warnings.push(one) },
  );
  expect(warnings).toEqual([expect.stringContaining("restart"), expect.stringMatching(/^shop_web .*deploy\.labels/)]);
});

it("blames the old task that does not stop, and not the port that it holds", async () => {
  const ports = [{ target: 80, published: 80, mode: "host" }];
  const web = (user: string) => ({ web: app({ user, ports, deploy: { mode: "global" } }) });
  behave({ stopMs: 3_600_000 });
  await deploy(web("1"));
  const { error, notes } = await during(() => deploy(web("2"), { timeoutMs: 20_000 }));
  for (const said of [notes, error.message + error.hint]) expect(said).toMatch(/has not stopped within.*belt doctor/s);
});

it("counts all nodes, other stacks and a start-first update in the ingress network", () => {
  const service = (Name: string) => ({ Name, EndpointSpec: { Ports: [{}] }, UpdateConfig: { Order: "start-first" } });
  const settings = { Name: "ingress", Ingress: true, IPAM: { Config: [{ Subnet: "10.0.0.0/29" }] } };
  const spec = service("web");
  const live = {
    services: new Map([["web", { spec }]]),
    otherServices: [{ spec: service("api") }],
    objects: [{ id: "i", settings }],
  };
  const plan = { live, creates: [], writes: [{ spec, changed: [{ path: "TaskTemplate.ContainerSpec.Image" }] }] };
  const nodes = ["a", "b", "c"].map((name) => readyNode(name, name, "worker"));
  expect(crowdedNetworks({ plan, nodes }, 24)[0].message).toContain(
    "8 addresses (tasks: 2, nodes: 3, virtual IPs: 2, start-first: 1)",
  );
});
