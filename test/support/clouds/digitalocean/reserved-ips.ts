import { z } from "zod";
import type { Call, Reply } from "../call.ts";
import { regions } from "./catalog.ts";
import { renderAction, renderDroplet, renderRegion } from "./render.ts";
import { noContent, notFound, ok, paged, parsed, unprocessable } from "./replies.ts";
import { parameter, type Route } from "./route.ts";
import type { Account, Action, ReservedIp } from "./state.ts";

/** How many an account has unless it asks for more. Source: DigitalOcean's documentation, reserved IP limits. */
const mostAddresses = 3;

/** Reserved IPs. One that is assigned leaves its droplet when that is gone. */
export const reservedIpRoutes: readonly Route[] = [
  {
    operation: "GET /v2/reserved_ips",
    scopes: ["reserved_ip:read"],
    answer: (account, call) =>
      paged(call, "reserved_ips", { all: account.reservedIps.values(), render: (one) => render(account, one) }),
  },
  { operation: "POST /v2/reserved_ips", scopes: ["reserved_ip:create"], answer: create },
  {
    operation: "GET /v2/reserved_ips/{reserved_ip}",
    scopes: ["reserved_ip:read"],
    answer: (account, call) => ok({ reserved_ip: render(account, mustFind(account, call)) }),
  },
  {
    operation: "DELETE /v2/reserved_ips/{reserved_ip}",
    scopes: ["reserved_ip:delete"],
    answer: (account, call) => {
      account.reservedIps.delete(mustFind(account, call).ip);
      return noContent;
    },
  },
  { operation: "POST /v2/reserved_ips/{reserved_ip}/actions", scopes: ["reserved_ip:update"], answer: assign },
];

function create(account: Account, call: Call): Reply {
  const { region, project_id } = parsed(z.strictObject({ region: z.string(), project_id: z.string() }), call.body);
  if (!regions.some(({ slug }) => slug === region)) throw unprocessable("region is invalid");
  if (!account.projects.has(project_id)) throw notFound();
  if (account.reservedIps.size >= mostAddresses) throw unprocessable("You have reached the reserved IP limit.");
  account.counters.reservedIp += 1;
  const ip = `198.51.100.${account.counters.reservedIp}`;
  const address: ReservedIp = { ip, region, projectId: project_id, dropletId: undefined, isLocked: false };
  account.reservedIps.set(ip, address);
  return ok({ reserved_ip: render(account, address), links: {} }, 202);
}

function assign(account: Account, call: Call): Reply {
  const address = mustFind(account, call);
  const { droplet_id } = parsed(z.strictObject({ type: z.literal("assign"), droplet_id: z.int() }), call.body);
  const droplet = account.droplets.get(droplet_id);
  if (!droplet || droplet.deleted) throw notFound();
  if (address.isLocked) throw unprocessable("The reserved IP already has a pending event.");
  if (droplet.region !== address.region) throw unprocessable("The Droplet is in another region.");
  account.counters.action += 1;
  const action: Action = {
    id: 2_000_000_000 + account.counters.action,
    type: "assign_ip",
    dropletId: droplet_id,
    region: address.region,
    startedMs: account.agenda.nowMs(),
    status: "in-progress",
    completedMs: undefined,
  };
  address.isLocked = true;
  account.agenda.after(account.timings.actionMs, () => {
    address.isLocked = false;
    if (!droplet.deleted) address.dropletId = droplet_id;
  });
  return ok({ action: renderAction(account, action) }, 201);
}

function mustFind(account: Account, call: Call): ReservedIp {
  const address = account.reservedIps.get(parameter(call, "reserved_ip"));
  if (!address) throw notFound();
  return address;
}

function render(account: Account, { ip, region, projectId, dropletId, isLocked }: ReservedIp): object {
  const droplet = account.droplets.get(dropletId ?? 0);
  return {
    ip,
    region: renderRegion(regions.find(({ slug }) => slug === region)),
    locked: isLocked,
    droplet: droplet ? renderDroplet(account, droplet) : null,
    project_id: projectId,
  };
}
