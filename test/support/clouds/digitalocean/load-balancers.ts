import { z } from "zod";
import type { Call, Reply } from "../call.ts";
import { regions } from "./catalog.ts";
import { renderRegion } from "./render.ts";
import { noContent, notFound, ok, paged, parsed, Refusal, unprocessable } from "./replies.ts";
import { parameter, type Route } from "./route.ts";
import { type Account, type LoadBalancer, nextUuid, timestamp } from "./state.ts";
import { defaultVpc } from "./vpcs.ts";

const one = "/v2/load_balancers/{lb_id}";

/** Load balancers. They get their address late, take one change at a time, and may share a name. */
export const balancerRoutes: readonly Route[] = [
  {
    operation: "GET /v2/load_balancers",
    scopes: ["load_balancer:read"],
    answer: (account, call) => {
      const all = account.balancers
        .values()
        .filter(({ createdMs }) => account.agenda.nowMs() >= createdMs + account.timings.listedMs);
      return paged(call, "load_balancers", { all, render: (balancer) => render(account, balancer) });
    },
  },
  { operation: "POST /v2/load_balancers", scopes: ["load_balancer:create"], answer: create },
  {
    operation: `GET ${one}`,
    scopes: ["load_balancer:read"],
    answer: (account, call) => ok({ load_balancer: render(account, mustFind(account, call)) }),
  },
  { operation: `PUT ${one}`, scopes: ["load_balancer:update"], answer: replace },
  {
    operation: `DELETE ${one}`,
    scopes: ["load_balancer:delete"],
    answer: (account, call) => {
      const { id } = mustFind(account, call);
      account.agenda.after(account.timings.balancerChangeMs, () => account.balancers.delete(id));
      return noContent;
    },
  },
  ...(["POST", "DELETE"] as const).map((way) => ({
    operation: `${way} ${one}/droplets`,
    scopes: ["load_balancer:update"],
    answer: (account: Account, call: Call) => {
      const balancer = mustBeIdle(account, call);
      const { droplet_ids: ids } = parsed(z.object({ droplet_ids: z.array(z.int()).min(1) }), call.body);
      const rest = balancer.dropletIds.filter((id) => !ids.includes(id));
      const next = way === "POST" ? [...rest, ...ids] : rest;
      if (way === "POST") requireTargets(account, balancer, ids, next);
      work(account, balancer, () => {
        balancer.dropletIds = next.filter((id) => account.droplets.has(id));
      });
      return noContent;
    },
  })),
];

const seconds = z.int().min(3).max(300);
const times = z.int().min(2).max(10);

/** Each setting with the default that it returns to when a request leaves it out. */
const settingsSchema = z.object({
  name: z.string().regex(/^[a-zA-Z0-9][a-zA-Z0-9.-]*$/),
  size_unit: z.int().min(1).max(100).default(1),
  forwarding_rules: z
    .array(
      z.object({
        entry_protocol: z.enum(["http", "https", "tcp"]),
        entry_port: z.int().refine((port) => port < 50_053 || port > 50_055, "is reserved"),
        target_protocol: z.enum(["http", "https", "tcp"]),
        target_port: z.int(),
      }),
    )
    .min(1)
    .max(40),
  health_check: z
    .object({
      protocol: z.enum(["http", "https", "tcp"]).default("http"),
      port: z.int().default(80),
      path: z.string().default(""),
      check_interval_seconds: seconds.default(10),
      response_timeout_seconds: seconds.default(5),
      unhealthy_threshold: times.default(5),
      healthy_threshold: times.default(3),
    })
    .refine(({ protocol, path }) => protocol !== "tcp" || path === "", "a TCP check has no path")
    .prefault({}),
  enable_proxy_protocol: z.boolean().default(false),
  http_idle_timeout_seconds: z.int().default(60),
  firewall: z.object({ allow: z.array(z.string()), deny: z.array(z.string()) }).default({ allow: [], deny: [] }),
});

/** What an update replaces. */
export type BalancerSettings = z.infer<typeof settingsSchema>;

const placeSchema = z.object({
  region: z.string(),
  vpc_uuid: z.string().optional(),
  droplet_ids: z.array(z.int()).default([]),
  size: z.never().optional(), // the alternative to size_unit
});

function create(account: Account, call: Call): Reply {
  const { region, vpc_uuid, droplet_ids } = parsed(placeSchema, call.body);
  if (!regions.some(({ slug, available }) => available && slug === region)) throw unprocessable("invalid region");
  const vpc = vpc_uuid === undefined ? defaultVpc(account, region) : account.vpcs.get(vpc_uuid);
  if (vpc?.region !== region) throw unprocessable("invalid VPC");
  const balancer: LoadBalancer = {
    id: nextUuid(account),
    region,
    vpcId: vpc.id,
    createdMs: account.agenda.nowMs(),
    status: "new",
    ip: "",
    busyMs: 0,
    settings: parsed(settingsSchema, call.body),
    dropletIds: droplet_ids,
  };
  requireTargets(account, balancer, droplet_ids, droplet_ids);
  account.balancers.set(balancer.id, balancer);
  const { uuid } = account.counters;
  const ip = account.hosts.balancerAddress?.(uuid) ?? `192.0.2.${100 + (uuid % 150)}`;
  const fails = account.fateOf(balancer.settings.name) === "fails";
  account.agenda.after(account.timings.balancerMs, () =>
    Object.assign(balancer, fails ? { status: "errored" } : { status: "active", ip }),
  );
  return ok({ load_balancer: render(account, balancer) }, 202);
}

/** What the body leaves out returns to its default, and so do the targets. */
function replace(account: Account, call: Call): Reply {
  const balancer = mustBeIdle(account, call);
  const { region, droplet_ids } = parsed(placeSchema, call.body);
  if (region !== balancer.region) throw unprocessable("the region cannot be changed");
  requireTargets(account, balancer, droplet_ids, droplet_ids);
  Object.assign(balancer, { settings: parsed(settingsSchema, call.body), dropletIds: droplet_ids });
  work(account, balancer, () => {});
  return ok({ load_balancer: render(account, balancer) });
}

function work(account: Account, balancer: LoadBalancer, done: () => void): void {
  balancer.busyMs = account.agenda.nowMs() + account.timings.balancerChangeMs;
  account.agenda.after(account.timings.balancerChangeMs, done);
}

function requireTargets(
  account: Account,
  { vpcId }: LoadBalancer,
  added: readonly number[],
  all: readonly number[],
): void {
  if (all.length > 10) throw unprocessable("a load balancer takes at most 10 droplets by id");
  const strange = added.filter((id) => account.droplets.get(id)?.vpcId !== vpcId);
  if (strange.length > 0) throw unprocessable(`droplets are not in the load balancer's VPC: ${strange.join(", ")}`);
}

function render(
  account: Account,
  { id, ip, status, region, vpcId, createdMs, settings, dropletIds }: LoadBalancer,
): object {
  return {
    id,
    ip,
    status,
    ...settings,
    size: "lb-small",
    algorithm: "round_robin",
    type: "REGIONAL",
    created_at: timestamp(account, createdMs),
    region: renderRegion(regions.find(({ slug }) => slug === region)),
    vpc_uuid: vpcId,
    tag: "",
    droplet_ids: dropletIds,
  };
}

/** Source of the words: DigitalOcean's openapi repository, a user's report. */
function mustBeIdle(account: Account, call: Call): LoadBalancer {
  const balancer = mustFind(account, call);
  if (balancer.status !== "active" || account.agenda.nowMs() < balancer.busyMs)
    throw new Refusal(403, "forbidden", "Load Balancer can't be updated while it processes previous actions");
  return balancer;
}

function mustFind(account: Account, call: Call): LoadBalancer {
  const balancer = account.balancers.get(parameter(call, "lb_id"));
  if (!balancer) throw notFound();
  return balancer;
}
