import { z } from "zod";
import type { Clock } from "../../util/async/clock.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { Cache } from "../cloud/api/cache.ts";
import { unlessGone } from "../cloud/api/fault.ts";
import { zonesRoundRobin } from "../cloud/catalog.ts";
import type { PlannedMachine } from "../provider.ts";
import type { Client } from "./api/client.ts";
import { choiceHint, matching, refused, theOne } from "./names.ts";
import { defaultBootGiB, optionsOf } from "./options.ts";

const named = z.object({ id: z.string(), name: z.string() });

/** `ram` is in MiB, `disk` in GiB. */
const flavorSchema = named.extend({ vcpus: z.int(), ram: z.int(), disk: z.int() });
export type Flavor = z.infer<typeof flavorSchema>;

const imageSchema = z.object({
  id: z.string(),
  name: z
    .string()
    .nullable()
    .transform((name) => name ?? ""),
  status: z.string(),
  visibility: z.string().nullish(),
  os_distro: z.string().nullish(),
  os_version: z.string().nullish(),
  min_disk: z.int().nullish(),
  min_ram: z.int().nullish(),
  virtual_size: z.number().nullish(),
});
export type Image = z.infer<typeof imageSchema>;

const zonesSchema = z.object({
  availabilityZoneInfo: z.array(z.object({ zoneName: z.string(), zoneState: z.object({ available: z.boolean() }) })),
});

/** A flavor and an image that fit each other. */
export interface Build {
  /** As the cluster file has it. */
  readonly size: string;
  readonly flavor: Flavor;
  readonly image: Image;
  /** The size of the boot volume; `undefined` if the server boots from the flavor's disk. */
  readonly bootGiB: number | undefined;
}

/** Hosters replace their images under the same names, and a watcher runs for months. */
const keepMs = 10 * 60_000;

/** What the cloud offers, read when it is first needed. Its methods throw BeltError `provider.refused` for a name that is unusable. */
export class Catalog {
  readonly #client: Client;
  readonly #clock: Clock;
  #kept = emptyCaches(0);

  constructor(client: Client, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** The flavor with this name or id, or else the smallest with this amount of memory. */
  async flavor(size: string, signal: AbortSignal): Promise<Flavor> {
    const listing = { path: "/flavors/detail", key: "flavors", item: flavorSchema, doing: "list the flavors" };
    const all = await this.#caches().flavors.get("", () =>
      this.#client.list({ service: "compute", ...listing }, signal),
    );
    const byMemory = matching(all, size).length === 0 ? smallestWith(all, size) : undefined;
    return byMemory ?? theOne(all, size, { noun: "flavor", key: "size" });
  }

  image(name: string | undefined, signal: AbortSignal): Promise<Image> {
    return this.#caches().images.get(name ?? "", () => this.#findImage(name, signal));
  }

  /** What a machine of this size is built from. */
  async build(size: string, options: unknown, signal: AbortSignal): Promise<Build> {
    const { image: name, bootVolume } = optionsOf(options);
    const [flavor, image] = await Promise.all([this.flavor(size, signal), this.image(name, signal)]);
    const leastGiB = Math.max(image.min_disk ?? 0, Math.ceil((image.virtual_size ?? 0) / 2 ** 30));
    const bootGiB = bootVolume ?? (flavor.disk === 0 ? Math.max(defaultBootGiB, leastGiB) : undefined);
    if (flavor.ram < (image.min_ram ?? 0))
      throw refused(
        `the image ${name} needs ${image.min_ram} MiB of memory, but the flavor ${flavor.name} has ${flavor.ram}`,
        "Choose a larger size.",
      );
    if ((bootGiB ?? flavor.disk) < leastGiB)
      throw refused(
        `the image ${name} needs a disk of ${leastGiB} GiB, but ${bootGiB ? `openstack.bootVolume is ${bootGiB}` : `the flavor ${flavor.name} has ${flavor.disk}`}`,
        `Set openstack.bootVolume to ${leastGiB} or more${bootGiB ? "" : ", or choose a larger size"}.`,
      );
    return { size, flavor, image, bootGiB };
  }

  /** The zones that take new servers or volumes. */
  zones(service: "compute" | "volume", signal: AbortSignal): Promise<readonly string[]> {
    return this.#caches().zones.get(service, async () => {
      const call = { service, method: "GET", path: "/os-availability-zone", doing: "list the zones" } as const;
      const { availabilityZoneInfo: all } = await this.#client.send(call, zonesSchema, signal);
      return all.flatMap(({ zoneName, zoneState }) => (zoneState.available ? zoneName : [])).sort(naturalCompare);
    });
  }

  /** The zones to try for a machine, in order; `undefined` leaves the choice to the cloud. */
  async zonesFor(machine: PlannedMachine, signal: AbortSignal): Promise<readonly (string | undefined)[]> {
    const { zones } = optionsOf(machine.options);
    const all = await this.zones("compute", signal);
    const unknown = zones.find((zone) => !all.includes(zone));
    if (unknown !== undefined) throw refused(`there is no available zone "${unknown}"`, choiceHint("zones", all));
    if (zones.length > 0) return zones;
    return machine.role === "manager" && all.length > 1 ? zonesRoundRobin(machine, zones, all) : [undefined];
  }

  /** The id of a type of volumes. */
  volumeType(name: string, signal: AbortSignal): Promise<string> {
    return this.#caches().types.get(name, async () => {
      const listing = { path: "/types", key: "volume_types", item: named, doing: "list the volume types" };
      const all = await this.#client.list({ service: "volume", ...listing }, signal);
      return theOne(all, name, { noun: "volume type", key: "openstack.volumeType" }).id;
    });
  }

  async #findImage(name: string | undefined, signal: AbortSignal): Promise<Image> {
    const wanted = { noun: "image", key: "openstack.image" };
    const list = async (query: Readonly<Record<string, string | number>>): Promise<readonly Image[]> => {
      const listing = { path: "/images", key: "images", item: imageSchema, doing: "list the images" };
      const all = await this.#client.list({ service: "image", ...listing, query: { ...query, limit: 1000 } }, signal);
      return all.filter(({ status }) => status === "active");
    };
    // Where a cloud has them, the systems that belt installs an engine on are the ones to suggest.
    const usable = (all: readonly Image[]): readonly Image[] => {
      const known = all.filter((one) => /debian|ubuntu/i.test(one.name));
      return known.length > 0 ? known : all;
    };
    if (name === undefined) {
      const names = usable(await list({})).map((one) => one.name);
      throw refused("the cluster file names no image for OpenStack", choiceHint(wanted.key, names));
    }
    const found = matching(
      z.guid().safeParse(name).success ? await this.#byId(name, signal) : await list({ name }),
      name,
    );
    if (found.length > 0) return theOne(found, name, wanted);
    const all = await list({});
    if (matching(all, name).length > 0) return theOne(all, name, wanted);
    const [only, ...others] = all.filter((one) => plainDebian(one) === name);
    return only && others.length === 0 ? only : theOne(usable(all), name, wanted);
  }

  /** Lists lack the images that are hidden, or that another project offers to the community. */
  async #byId(id: string, signal: AbortSignal): Promise<readonly Image[]> {
    const call = { service: "image", method: "GET", path: `/images/${id}`, doing: `read the image ${id}` } as const;
    const image = await this.#client.send(call, imageSchema, signal).catch(unlessGone);
    if (!image || image.status === "active") return image ? [image] : [];
    throw refused(`the image ${id} is ${image.status}, not active`, "Set openstack.image to another image.");
  }

  #caches(): ReturnType<typeof emptyCaches> {
    const nowMs = this.#clock.elapsed();
    if (nowMs >= this.#kept.untilMs) this.#kept = emptyCaches(nowMs + keepMs);
    return this.#kept;
  }
}

function emptyCaches(untilMs: number) {
  return {
    untilMs,
    flavors: new Cache<readonly Flavor[]>(),
    images: new Cache<Image>(),
    zones: new Cache<readonly string[]>(),
    types: new Cache<string>(),
  };
}

/** Some hosters count 2,000 MiB as 2 GB. Of equal flavors, one with a disk needs no volume. */
function smallestWith(all: readonly Flavor[], size: string): Flavor | undefined {
  const [, amount, unit = ""] = /^(\d+)(mb|gb)$/i.exec(size) ?? [];
  if (amount === undefined) return undefined;
  const leastMiB = Number(amount) * (unit.toLowerCase() === "gb" ? 1000 : 1);
  const diskOf = ({ disk }: Flavor): number => (disk < 10 ? Number.MAX_SAFE_INTEGER - disk : disk);
  return all
    .filter(({ ram }) => ram >= leastMiB)
    .sort((a, b) => a.ram - b.ram || a.vcpus - b.vcpus || diskOf(a) - diskOf(b) || naturalCompare(a.name, b.name))[0];
}

/** `debian-13` for the cloud's own image of that release, however it is spelled. `os_distro` cannot tell: snapshots inherit it. */
function plainDebian({ name, visibility }: Image): string | undefined {
  const [, release] =
    /^debian[\W_]*(\d\d)(?:[\W_]+(?:bookworm|trixie|generic|genericcloud|amd64|x86_64|x64))*\)?$/i.exec(name) ?? [];
  return release && visibility === "public" ? `debian-${release}` : undefined;
}
