import { z } from "zod";
import { subnetOption } from "../subnet.ts";

/** The images for machines; those that end in `-docker` are layers with the engine on top of the base with the same name. */
export const imageNames = ["debian-13-docker", "debian-13", "debian-12-docker", "debian-12"] as const;

/** The `local` block of a cluster file. */
export const localOptions = z.strictObject({
  image: z.enum(imageNames).default("debian-13-docker").describe("The image that machines are created from"),
  subnet: subnetOption,
  region: z
    .string()
    .regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/, "must be a label of letters, digits, dots, hyphens and underscores")
    .default("local")
    .describe("A label that is only shown in listings"),
});
export type LocalOptions = z.infer<typeof localOptions>;
