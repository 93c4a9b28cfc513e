import { z } from "zod";
import { parseSubnet } from "./host/subnet.ts";

/** The images for machines; those that end in `-docker` are layers with the engine on top of the base with the same name. */
export const imageNames = ["debian-13-docker", "debian-13", "debian-12-docker", "debian-12"] as const;

/** The `local` block of a cluster file. */
export const localOptions = z.strictObject({
  image: z.enum(imageNames).default("debian-13-docker").describe("The image of machines"),
  subnet: z
    .string()
    .refine(isUsableSubnet, {
      error: "must be an IPv4 network with its first address and a prefix from /16 to /28, such as 10.80.0.0/22",
    })
    .optional()
    .describe("The cluster's network. Default: the first free /24 in 172.16.0.0/16"),
  region: z
    .string()
    .regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/, "must be a label of letters, digits, dots, hyphens and underscores")
    .default("local")
    .describe("A label that is only shown in listings"),
});
export type LocalOptions = z.infer<typeof localOptions>;

function isUsableSubnet(text: string): boolean {
  const subnet = parseSubnet(text);
  return subnet !== undefined && subnet.prefix >= 16 && subnet.prefix <= 28;
}
