/** What the cloud offers, as the API shows it: fewer things than the real one, and of each kind some. */
export const locations = [
  { id: 1, name: "fsn1", network_zone: "eu-central" },
  { id: 2, name: "nbg1", network_zone: "eu-central" },
  { id: 3, name: "hel1", network_zone: "eu-central" },
  { id: 4, name: "ash", network_zone: "us-east" },
];

const europe = ["fsn1", "nbg1", "hel1"];

/** Server types. ARM is not sold everywhere, one type nowhere any more, and one is retired but still listed. */
export const serverTypes = [
  type(1, "cx23", { disk: 40, net: "0.0060", places: europe }),
  type(2, "cx33", { disk: 80, net: "0.0088", places: europe }),
  type(3, "cpx11", { disk: 40, net: "0.0074", places: ["ash"] }),
  type(4, "cax11", { disk: 40, net: "0.0064", places: europe, architecture: "arm" }),
  type(6, "cpx22", { disk: 80, net: "0.0320", places: europe }),
  type(5, "cx11", { disk: 20, net: "0.0052", places: [] }),
  type(7, "cx22", { disk: 40, net: "0.0060", places: europe, retired: "1969-12-31T00:00:00+00:00" }),
];

/** Images: each name once for each architecture; a snapshot has none. */
export const images = [
  { id: 101, name: "ubuntu-24.04", type: "system", architecture: "x86", disk_size: 5, status: "available" },
  { id: 102, name: "ubuntu-24.04", type: "system", architecture: "arm", disk_size: 5, status: "available" },
  { id: 103, name: "docker-ce", type: "app", architecture: "x86", disk_size: 20, status: "available" },
  { id: 104, name: null, type: "snapshot", architecture: "x86", disk_size: 60, status: "available" },
  { id: 105, name: "debian-13", type: "system", architecture: "x86", disk_size: 5, status: "available" },
  { id: 106, name: "debian-13", type: "system", architecture: "arm", disk_size: 5, status: "available" },
];

/** Types of load balancers. */
export const balancerTypes = [
  { id: 1, name: "lb11", max_services: 5, max_targets: 25, net: "0.0088" },
  { id: 2, name: "lb21", max_services: 15, max_targets: 75, net: "0.0263" },
  { id: 3, name: "lb31", max_services: 30, max_targets: 150, net: "0.0527" },
].map(({ net, ...type }) => ({ ...type, prices: locations.map(({ name }) => price(name, net)) }));

/** Prices without tax and with it. */
export const pricing = {
  currency: "EUR",
  vat_rate: "19.00",
  volume: { price_per_gb_month: { net: "0.0440", gross: "0.0524" } },
  server_types: serverTypes.map(({ id, name, prices }) => ({ id, name, prices })),
  primary_ips: [{ type: "ipv4", prices: locations.map(({ name }) => price(name, "0.0008")) }],
};

function type(
  id: number,
  name: string,
  {
    disk,
    net,
    places,
    architecture = "x86",
    retired,
  }: { disk: number; net: string; places: readonly string[]; architecture?: string; retired?: string },
) {
  const deprecation = retired === undefined ? null : { announced: retired, unavailable_after: retired };
  const sold = places.map((place) => ({ name: place, available: true, recommended: true, deprecation }));
  return { id, name, architecture, disk, locations: sold, prices: places.map((place) => price(place, net)) };
}

function price(location: string, net: string) {
  return { location, price_hourly: { net, gross: `${Number(net) * 1.19}` } };
}
