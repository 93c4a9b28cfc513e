import { z } from "zod";
import type { Call } from "../call.ts";
import { noContent, notFound, ok, paged, parsed, Refusal } from "./replies.ts";
import { parameter, type Route } from "./route.ts";
import { type Account, nextUuid, type Project, timestamp } from "./state.ts";

const createSchema = z.strictObject({
  name: z.string().min(1).max(175),
  description: z.string().max(255),
  purpose: z.string().max(255),
});

/** Projects. One with something in it stays. */
export const projectRoutes: readonly Route[] = [
  {
    operation: "GET /v2/projects",
    scopes: ["project:read"],
    answer: (account, call) =>
      paged(call, "projects", { all: account.projects.values(), render: (project) => render(account, project) }),
  },
  {
    operation: "POST /v2/projects",
    scopes: ["project:create"],
    answer: (account, call) => {
      const sent = parsed(createSchema, call.body);
      if ([...account.projects.values()].some(({ name }) => name === sent.name))
        throw new Refusal(409, "conflict", "name is already in use");
      const project = { id: nextUuid(account), ...sent, createdMs: account.agenda.nowMs() };
      account.projects.set(project.id, project);
      return ok({ project: render(account, project) }, 201);
    },
  },
  {
    operation: "DELETE /v2/projects/{project_id}",
    scopes: ["project:delete"],
    answer: (account, call) => {
      const { id } = mustFind(account, call);
      if ([...account.reservedIps.values()].some(({ projectId }) => projectId === id))
        throw new Refusal(412, "precondition_failed", "cannot delete a project with resources");
      account.projects.delete(id);
      return noContent;
    },
  },
];

function mustFind(account: Account, call: Call): Project {
  const project = account.projects.get(parameter(call, "project_id"));
  if (!project) throw notFound();
  return project;
}

function render(account: Account, { id, name, description, purpose, createdMs }: Project): object {
  const created_at = timestamp(account, createdMs);
  return {
    id,
    name,
    description,
    purpose,
    environment: "Production",
    is_default: false,
    created_at,
    updated_at: created_at,
    owner_id: 258992,
    owner_uuid: "99525febec065ca37b2ffe4f852fd2b2581895e7",
  };
}
