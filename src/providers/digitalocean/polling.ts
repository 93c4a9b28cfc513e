import { z } from "zod";
import type { Clock } from "../../util/async/clock.ts";
import { Together } from "../cloud/together.ts";
import type { Machine } from "../provider.ts";
import type { Client } from "./api/client.ts";
import { type Droplet, findDroplet, listDroplets } from "./droplets.ts";
import { clusterTag } from "./tags.ts";

/** An action on a droplet, as the API shows it. */
export const actionSchema = z.object({ id: z.int(), status: z.enum(["in-progress", "completed", "errored"]) });
type Action = z.infer<typeof actionSchema>;

/** An action that was begun, and the end of "DigitalOcean could not …". */
export interface Begun {
  readonly dropletId: string;
  readonly id: number;
  readonly doing: string;
}

/** Looks at droplets and their actions: at one alone by its id, at several at the same time with one list. */
export interface Looks {
  readonly droplets: Together<Machine, Droplet>;
  readonly actions: Together<Begun, Action>;
}

export function openLooks(client: Client, clock: Clock): Looks {
  return {
    droplets: new Together(clock, async (machines, signal) => {
      const clusters = machines.length === 1 ? [] : [...new Set(machines.map(({ clusterId }) => clusterId))];
      const lists = await Promise.all(clusters.map((id) => listDroplets(client, clusterTag(id), signal)));
      const byId = new Map(lists.flat().map((droplet) => [String(droplet.id), droplet]));
      return await Promise.all(machines.map(({ id }) => byId.get(id) ?? findDroplet(client, id, signal)));
    }),
    actions: new Together(clock, async (begun, signal) => {
      const byId = new Map((begun.length === 1 ? [] : await latest(client, signal)).map((one) => [one.id, one]));
      return await Promise.all(begun.map((one) => byId.get(one.id) ?? findAction(client, one, signal)));
    }),
  };
}

/** The account's latest actions, as many as a page has; the ones before them are of no interest. */
async function latest(client: Client, signal: AbortSignal): Promise<readonly Action[]> {
  const about = { doing: "list actions", scope: "actions:read" };
  const schema = z.object({ actions: z.array(actionSchema) });
  return (await client.read("/actions?per_page=200", schema, about, signal)).actions;
}

async function findAction(client: Client, { dropletId, id, doing }: Begun, signal: AbortSignal): Promise<Action> {
  const about = { doing, scope: "droplet:read" };
  const schema = z.object({ action: actionSchema });
  return (await client.read(`/droplets/${dropletId}/actions/${id}`, schema, about, signal)).action;
}
