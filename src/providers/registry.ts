import type { ProviderPlugin } from "./provider.ts";

/** Every provider, one line each. A provider's code is loaded only when a cluster uses it. */
export const providers: Readonly<Record<string, () => Promise<ProviderPlugin>>> = {
  aws: async () => (await import("./aws/index.ts")).aws,
  azure: async () => (await import("./azure/index.ts")).azure,
  digitalocean: async () => (await import("./digitalocean/index.ts")).digitalocean,
  docker: async () => (await import("./docker/index.ts")).docker,
  hetzner: async () => (await import("./hetzner/index.ts")).hetzner,
  local: async () => (await import("./local/index.ts")).local,
  openstack: async () => (await import("./openstack/index.ts")).openstack,
  ssh: async () => (await import("./ssh/index.ts")).ssh,
};
