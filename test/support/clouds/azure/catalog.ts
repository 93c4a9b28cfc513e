/** A size that machines come in. */
export interface Size {
  readonly name: string;
  readonly family: string;
  readonly cores: number;
  readonly isArm: boolean;
  readonly generations: string;
  readonly zones: readonly string[];
  /** Zones in which the subscription may not have it, or everywhere. */
  readonly closed: "everywhere" | readonly string[];
}

/** The location that has machines. */
export const locations = ["centralus", "eastus", "westeurope"] as const;

/** The sizes that are sold: one with an ARM processor, one in two zones only, two that this subscription may not have. */
export const sizes: readonly Size[] = [
  size("Standard_B1s", "standardBSFamily", 1),
  size("Standard_B2s", "standardBSFamily", 2),
  size("Standard_B4ms", "standardBSFamily", 4),
  size("Standard_B2s_v2", "standardBsv2Family", 2),
  size("Standard_B2as_v2", "standardBasv2Family", 2),
  size("Standard_D2s_v5", "standardDSv5Family", 2),
  size("Standard_D4s_v5", "standardDSv5Family", 4),
  { ...size("Standard_D2s_v3", "standardDSv3Family", 2), closed: "everywhere" },
  { ...size("Standard_D2ps_v5", "standardDPSv5Family", 2), isArm: true, generations: "V2" },
  { ...size("Standard_A2_v2", "standardAv2Family", 2), generations: "V1" },
  { ...size("Standard_F2s_v2", "standardFSv2Family", 2), closed: ["3"] },
  { ...size("Standard_M64s", "standardMSFamily", 64), closed: "everywhere" },
];

/** What Canonical offers, the newest long-term release among them. */
const ubuntuOffers: readonly string[] = [
  ...["0001-com-ubuntu-server-jammy", "ubuntu-22_04-lts", "ubuntu-24_04-lts", "ubuntu-25_10", "ubuntu-26_04-lts"],
  ...["ubuntu-26_04-lts-daily", "ubuntu-24_04-lts-minimal"],
];

/** The SKUs of each offer, by publisher. */
export const offers: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  Canonical: Object.fromEntries(
    ubuntuOffers.map((name) => [name, ["server", "server-gen1", "server-arm64", "minimal"]]),
  ),
  Debian: { "debian-13": ["13", "13-gen2", "13-arm64"] },
};

/** The newest version of each. */
export const imageBuild = "24.04.202512100";

/** An image of somebody's own with an engine in it. */
export const ownImage =
  "/subscriptions/99999999-8888-7777-6666-555555555555/resourceGroups/golden/providers/Microsoft.Compute/images/docker";

/** A size as the API shows it. */
export function renderSize(location: string, { name, family, cores, isArm, generations, zones, closed }: Size): object {
  const restriction = { reasonCode: "NotAvailableForSubscription", values: [location] };
  const restrictions =
    closed === "everywhere"
      ? [{ ...restriction, type: "Location", restrictionInfo: { locations: [location] } }]
      : [{ ...restriction, type: "Zone", restrictionInfo: { locations: [location], zones: closed } }];
  return {
    resourceType: "virtualMachines",
    name,
    family,
    tier: "Standard",
    size: name.slice("Standard_".length),
    locations: [location],
    locationInfo: [{ location, zones, zoneDetails: [] }],
    capabilities: [
      { name: "vCPUs", value: String(cores) },
      { name: "MaxDataDiskCount", value: String(2 * cores) },
      { name: "HyperVGenerations", value: generations },
      { name: "CpuArchitectureType", value: isArm ? "Arm64" : "x64" },
    ],
    restrictions: closed === "everywhere" || closed.length > 0 ? restrictions : [],
  };
}

function size(name: string, family: string, cores: number): Size {
  return { name, family, cores, isArm: false, generations: "V1,V2", zones: ["1", "2", "3"], closed: [] };
}
