import { randomBytes } from "node:crypto";
import type { TestAPI } from "vitest";
import type { Answer, Json, OpenStackApi } from "../../support/clouds/openstack/client.ts";
import type { Offer } from "../../support/real-openstack.ts";

/** A cloud under test. */
export interface Subject {
  readonly api: OpenStackApi;
  readonly offer: Offer;
  /** An application credential of the user who is logged in. */
  credential(): Promise<AsyncDisposable & Readonly<Record<"id" | "name" | "secret", string>>>;
}

/** `test`, with a sandbox for each. */
export type It = TestAPI<{ sandbox: Sandbox }>;

/** A UUID that nothing has. */
export const unknownId = "11111111-1111-4111-8111-111111111111";

/** How much of a quota a test fills at most. */
const mostToFill = 10;

/** Neutron's lists, in the order in which their items can be deleted. */
const neutronLists = ["floatingips", "ports", "routers", "networks", "security-groups"];

/** Opens a sandbox on a cloud. */
export async function openSandbox(subject: Subject, skip: (note: string) => never): Promise<Sandbox> {
  const { api, offer } = subject;
  const [flavors, { images }] = await Promise.all([
    api.all("compute", "/flavors/detail", "flavors"),
    api.must("image", "GET", `/v2/images?name=${encodeURIComponent(offer.image)}`),
  ]);
  if (images.length === 0) throw new Error(`the cloud has no image ${offer.image}: set BELT_TEST_OPENSTACK_IMAGE`);
  return new Sandbox(subject, flavors, images[0], skip);
}

/** Makes things for one test, and removes them when it is disposed, also those that should have been refused. */
export class Sandbox implements AsyncDisposable {
  /** A name that nothing else in the project has. */
  readonly mark = `belt-test-${randomBytes(4).toString("hex")}`;
  readonly subject: Subject;
  readonly api: OpenStackApi;
  readonly image: Json;
  readonly #flavors: readonly Json[];
  readonly #skip: (note: string) => never;
  readonly #made: { readonly list: string; readonly id: string }[] = [];

  constructor(subject: Subject, flavors: readonly Json[], image: Json, skip: (note: string) => never) {
    this.subject = subject;
    this.api = subject.api;
    this.image = image;
    this.#flavors = flavors;
    this.#skip = skip;
  }

  /** A flavor of the offer. Skips the test if the cloud has none of that name. */
  flavor(which: keyof Offer): Json {
    const name = this.subject.offer[which];
    return this.#flavors.find((one) => one.name === name) ?? this.#skip(`needs a flavor ${name}`);
  }

  /** One entry for each thing that a quota still has room for. Skips the test if they are many. */
  room(limit: number, used: number): readonly number[] {
    if (limit < 0 || limit - used > mostToFill) this.#skip(`needs a quota with room for ${mostToFill} at most`);
    return Array.from({ length: limit - used }, (_, index) => index);
  }

  async externalNetwork(): Promise<Json> {
    const name = this.subject.offer.externalNetwork;
    const [network] = await this.api.all("network", `/networks?name=${encodeURIComponent(name)}`, "networks");
    return network ?? this.#skip(`needs an external network ${name}`);
  }

  /** Asks for an item of Neutron: `ask("security-groups", { name })`. */
  async ask(list: string, fields: object): Promise<Answer> {
    const answer = await this.api.call("network", "POST", `/${list}`, { [keyOf(list)]: fields });
    return this.#note(list, answer, keyOf(list));
  }

  /** An item of Neutron. */
  async make(list: string, fields: object): Promise<Json> {
    return granted(await this.ask(list, fields))[keyOf(list)];
  }

  /** An item of Neutron as it is now. */
  async read(list: string, { id }: Json): Promise<Json> {
    return (await this.api.must("network", "GET", `/${list}/${id}`))[keyOf(list)];
  }

  /** The subnet of a new network. */
  async subnet(cidr = "10.213.0.0/24"): Promise<Json> {
    const network = await this.make("networks", { name: this.mark });
    return await this.make("subnets", { network_id: network.id, cidr, ip_version: 4 });
  }

  /** A port, on a new network unless a subnet is given. */
  async port(subnet?: Json, fields: object = {}): Promise<Json> {
    const { id, network_id } = subnet ?? (await this.subnet());
    return await this.make("ports", { network_id, fixed_ips: [{ subnet_id: id }], ...fields });
  }

  /** A new subnet with a router to the external network. */
  async routed(): Promise<{ subnet: Json; router: Json; floating_network_id: string }> {
    const [subnet, { id }] = [await this.subnet(), await this.externalNetwork()];
    const router = await this.make("routers", { name: this.mark, external_gateway_info: { network_id: id } });
    await this.api.must("network", "PUT", `/routers/${router.id}/add_router_interface`, { subnet_id: subnet.id });
    return { subnet, router, floating_network_id: id };
  }

  /** Asks for a server, which has no network unless the fields give it one. */
  async order(fields: object = {}, { group, version }: { group?: string; version?: string } = {}): Promise<Answer> {
    const usual = { name: this.mark, flavorRef: this.flavor("flavor").id, imageRef: this.image.id, networks: "none" };
    const body = { server: { ...usual, ...fields }, ...(group ? { "os:scheduler_hints": { group } } : {}) };
    const headers = version ? { "openstack-api-version": `compute ${version}` } : {};
    return this.#note("servers", await this.api.call("compute", "POST", "/servers", body, headers), "server");
  }

  /** The fields of a server that boots from a new volume. */
  fromVolume(fields: object = {}): object {
    const source = { boot_index: 0, source_type: "image", uuid: this.image.id, destination_type: "volume" };
    const volume_size = Math.max(this.image.min_disk, Math.ceil((this.image.virtual_size ?? 0) / 2 ** 30), 1);
    const mapping = { ...source, volume_size, delete_on_termination: true, ...fields };
    return { imageRef: undefined, block_device_mapping_v2: [mapping] };
  }

  /** A server at the end of its build, whatever that is. */
  async server(...order: Parameters<Sandbox["order"]>): Promise<Json> {
    return await this.idle(granted(await this.order(...order)).server);
  }

  /** A server as it is now. */
  async look({ id }: Json): Promise<Json> {
    return (await this.api.must("compute", "GET", `/servers/${id}`)).server;
  }

  /** A server once nothing is being done to it. */
  async idle(server: Json): Promise<Json> {
    const isIdle = (seen: Json) => seen.status !== "BUILD" && seen["OS-EXT-STS:task_state"] === null;
    return await this.api.until(() => this.look(server), isIdle);
  }

  async act({ id }: Json, action: string, argument: unknown = null): Promise<Answer> {
    return await this.api.call("compute", "POST", `/servers/${id}/action`, { [action]: argument });
  }

  /** Waits until Nova knows a server no more. */
  async gone({ id }: Json): Promise<void> {
    await this.api.until(() => this.api.call("compute", "GET", `/servers/${id}`), isNotFound);
  }

  async askForGroup(policy: string): Promise<Answer> {
    const body = { server_group: { name: this.mark, policies: [policy] } };
    const answer = await this.api.call("compute", "POST", "/os-server-groups", body);
    return this.#note("os-server-groups", answer, "server_group");
  }

  async askForVolume(fields: object = {}): Promise<Answer> {
    const answer = await this.api.call("volume", "POST", "/volumes", {
      volume: { name: this.mark, size: 1, ...fields },
    });
    return this.#note("volumes", answer, "volume");
  }

  /** A volume that is available. */
  async volume(fields: object = {}): Promise<Json> {
    return await this.volumeWhen(granted(await this.askForVolume(fields)).volume, "available");
  }

  /** A volume once it has a status. */
  async volumeWhen({ id }: Json, status: string): Promise<Json> {
    const look = async () => (await this.api.must("volume", "GET", `/volumes/${id}`)).volume;
    return await this.api.until(look, (seen) => seen.status === status);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { api } = this;
    const idsIn = (wanted: string) => this.#made.filter(({ list }) => list === wanted).map(({ id }) => id);
    const isTaken = ({ status }: Answer) => status < 500;
    for (const id of idsIn("servers")) await api.until(() => api.call("compute", "DELETE", `/servers/${id}`), isTaken);
    for (const id of idsIn("servers")) await this.gone({ id });
    for (const id of idsIn("os-server-groups")) await api.call("compute", "DELETE", `/os-server-groups/${id}`);
    // A volume refuses for as long as it is busy.
    for (const id of idsIn("volumes"))
      await api.until(() => api.call("volume", "DELETE", `/volumes/${id}`), isNotFound);
    for (const list of neutronLists)
      for (const id of idsIn(list)) {
        for (const subnet_id of list === "routers" ? idsIn("subnets") : [])
          await api.call("network", "PUT", `/routers/${id}/remove_router_interface`, { subnet_id });
        const answer = await api.call("network", "DELETE", `/${list}/${id}`);
        if (!isNotFound(answer)) granted(answer);
      }
  }

  #note(list: string, answer: Answer, key: string): Answer {
    if (answer.status < 300) this.#made.push({ list, id: answer.body[key].id });
    return answer;
  }
}

/** A refusal of any service as `409 NetworkInUse`, or `404 itemNotFound`; anything else as its status. */
export function outcome({ status, body }: Answer): string {
  if (status < 300 || typeof body === "string") return String(status);
  return `${status} ${body.NeutronError?.type ?? Object.keys(body)[0]}`;
}

/** The message of a refusal in JSON. */
export function messageOf({ body }: Answer): string {
  return Object.values<Json>(body)[0].message;
}

/** The ids of things, in their order. */
export function idsOf(things: readonly Json[]): string[] {
  return things.map(({ id }) => id);
}

export function isNotFound({ status }: Answer): boolean {
  return status === 404;
}

function granted({ status, body }: Answer): Json {
  if (status >= 300) throw new Error(`refused with ${status}: ${JSON.stringify(body)}`);
  return body;
}

function keyOf(list: string): string {
  return list.slice(0, -1).replaceAll("-", "_");
}
