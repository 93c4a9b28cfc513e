import { z } from "zod";
import { isBeltError } from "../../util/errors.ts";
import type { EngineConfigs, SwarmConfig } from "../engine.ts";
import type { EngineCalls } from "./calls.ts";
import { labels, text } from "./values.ts";

/** The swarm's configs, from a manager. */
export function configsOf(calls: EngineCalls): EngineConfigs {
  const at = (id: string) => `/configs/${encodeURIComponent(id)}`;
  const specOf = ({ name, labels: Labels, data }: Pick<SwarmConfig, "name" | "labels" | "data">) => ({
    Name: name,
    Labels,
    Data: Buffer.from(data).toString("base64"),
  });
  return {
    list: (label, signal) =>
      calls.list(`/configs?filters=${encodeURIComponent(JSON.stringify({ label: [label] }))}`, schema, signal),
    create: (config, signal) => calls.post("/configs/create", specOf(config), signal),
    setLabels: (config, desired, signal) =>
      calls.post(`${at(config.id)}/update?version=${config.version}`, specOf({ ...config, labels: desired }), signal),
    remove: (id, signal) =>
      calls.delete(at(id), signal).catch((error: unknown) => {
        if (!isBeltError(error, "engine.missing")) throw error;
      }),
  };
}

/** An item of `GET /configs`. */
const schema = z
  .object({
    ID: z.string(),
    Version: z.object({ Index: z.number() }),
    Spec: z.object({ Name: z.string(), Labels: labels, Data: text }),
  })
  .transform(
    ({ ID, Version, Spec }): SwarmConfig => ({
      id: ID,
      version: Version.Index,
      name: Spec.Name,
      labels: Spec.Labels,
      data: Buffer.from(Spec.Data, "base64"),
    }),
  );
