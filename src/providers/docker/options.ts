import { z } from "zod";
import { subnetOption } from "../subnet.ts";

/** The name of this provider, on every machine. */
export const providerName = "docker";

/** The images for machines: one with the engine, and the bare one that it is built on. */
export const imageNames = ["debian-13-docker", "debian-13"] as const;

/** The official image, which exists for amd64 and arm64. */
export const defaultBase = "debian:trixie-slim";

/** The `docker` block of a cluster file. */
export const dockerOptions = z.strictObject({
  image: z.enum(imageNames).default("debian-13-docker").describe("The image that machines are created from"),
  baseImage: z
    .string()
    .regex(/^\w[\w.:/@-]{0,400}$/, "must be the name of an image, such as mirror.example.com/debian:trixie-slim")
    .optional()
    .describe(`The Debian 13 base image from which the machine images are built. Default: ${defaultBase}`),
  subnet: subnetOption,
});
export type DockerOptions = z.infer<typeof dockerOptions>;
