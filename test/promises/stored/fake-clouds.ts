import type { Clock } from "../../../src/util/async/clock.ts";
import { trust } from "../../support/azure.ts";
import type { Agenda } from "../../support/clouds/agenda.ts";
import { goodKeys, startAws } from "../../support/clouds/aws/fake-aws.ts";
import { startAzure } from "../../support/clouds/azure/fake-azure.ts";
import { goodToken, startDigitalOcean } from "../../support/clouds/digitalocean/fake-digitalocean.ts";
import { goodToken as hetznerToken, startHetzner } from "../../support/clouds/hetzner/fake-hetzner.ts";
import type { CloudHosts } from "../../support/clouds/hosts.ts";
import { startOpenStack } from "../../support/clouds/openstack/fake-openstack.ts";

/** A fake cloud that runs. */
export interface FakeCloud {
  readonly fake: AsyncDisposable & { readonly waiting: () => number; left(): object };
  /** Everything in its account. */
  readonly state: { readonly agenda: Agenda };
  /** Its endpoint, and static credentials. */
  readonly env: Readonly<Record<string, string>>;
}

type Start = (options: { readonly clock: Clock; readonly hosts: CloudHosts }) => Promise<FakeCloud>;

/** Starts the fake of each cloud. */
export const fakeClouds: Readonly<Record<string, Start>> = {
  aws: async (options) => {
    const fake = await startAws(options);
    const keys = { AWS_ACCESS_KEY_ID: goodKeys.id, AWS_SECRET_ACCESS_KEY: goodKeys.secret };
    const endpoints = { AWS_ENDPOINT_URL: fake.url, AWS_ENDPOINT_URL_EC2: fake.url };
    return { fake, state: fake.account, env: { ...keys, ...endpoints, AWS_REGION: "us-east-1" } };
  },
  azure: async (options) => {
    const fake = await startAzure(options);
    trust(fake);
    return { fake, state: fake.subscription, env: fake.env };
  },
  digitalocean: async (options) => {
    const fake = await startDigitalOcean(options);
    const env = { DIGITALOCEAN_ACCESS_TOKEN: goodToken, BELT_DIGITALOCEAN_ENDPOINT: fake.url };
    return { fake, state: fake.account, env };
  },
  hetzner: async (options) => {
    const fake = await startHetzner(options);
    return { fake, state: fake.project, env: { HCLOUD_TOKEN: hetznerToken, HCLOUD_ENDPOINT: fake.url } };
  },
  openstack: async (options) => {
    const fake = await startOpenStack(options);
    return { fake, state: fake.project, env: { ...fake.env } };
  },
};

/** The parts of a fake's state that belong to its process. */
const transient: ReadonlySet<string> = new Set([
  "agenda",
  "hosts",
  "timings",
  "underWay",
  "failures",
  "url",
  "catalog",
]);

/** The state of a fake on which nothing is under way, as JSON. */
export function saveState({ state }: FakeCloud): unknown {
  const lasting = Object.fromEntries(Object.entries(state).filter(([key]) => !transient.has(key)));
  const text = JSON.stringify(lasting, (_, value) => {
    if (value instanceof Map) return { $map: [...value] };
    if (value === Number.POSITIVE_INFINITY) return { $never: true };
    if (value instanceof Set) return { $set: [...value] };
    return value instanceof Promise ? { $done: true } : value;
  });
  return JSON.parse(text);
}

/** Gives a new fake the state from {@link saveState}. */
export function loadState({ state }: FakeCloud, saved: unknown): void {
  const lasting = JSON.parse(JSON.stringify(saved), (_, value) => {
    if (value?.$map) return new Map(value.$map);
    if (value?.$never) return Number.POSITIVE_INFINITY;
    if (value?.$set) return new Set(value.$set);
    return value?.$done ? Promise.resolve() : value;
  });
  Object.assign(state, lasting);
}
