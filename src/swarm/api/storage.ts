import { z } from "zod";
import type { EngineContainer, EngineStorage, EngineVolume } from "../engine.ts";
import type { EngineCalls } from "./calls.ts";
import { labels, text } from "./values.ts";

/** The containers and volumes of one engine. */
export function storageOf(calls: EngineCalls): EngineStorage {
  return {
    containers: (signal) => calls.list("/containers/json?all=true", containerSchema, signal),
    volumes: async (signal) => (await calls.get("/volumes", volumesSchema, signal)).Volumes ?? [],
  };
}

const mountSchema = z.object({ Type: text, Name: text, Source: text, Destination: text, RW: z.boolean().nullish() });

/** An item of `GET /containers/json`. */
const containerSchema = z
  .object({
    Id: z.string(),
    Names: z.array(z.string()).nullish(),
    State: text,
    Labels: labels,
    Mounts: z.array(mountSchema).nullish(),
  })
  .transform(
    ({ Id, Names, State, Labels, Mounts }): EngineContainer => ({
      name: Names?.[0]?.replace(/^\//, "") ?? Id,
      isRunning: ["running", "paused", "restarting"].includes(State),
      labels: Labels,
      mounts: (Mounts ?? []).map(({ Type, Name, Source, Destination, RW }) => ({
        type: Type,
        source: Type === "volume" ? Name : Source,
        target: Destination,
        isReadOnly: RW === false,
      })),
    }),
  );

const volumeSchema = z
  .object({ Name: z.string(), Driver: text, Mountpoint: text, Scope: text, Labels: labels, Options: labels })
  .transform(
    ({ Name, Driver, Mountpoint, Scope, Labels, Options }): EngineVolume => ({
      name: Name,
      driver: Driver,
      path: Mountpoint,
      isShared: Scope === "global",
      labels: Labels,
      options: Options,
    }),
  );

/** `GET /volumes` */
const volumesSchema = z.object({ Volumes: z.array(volumeSchema).nullish() });
