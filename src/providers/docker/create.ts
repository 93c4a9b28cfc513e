import { Mutex } from "../../util/async/concurrency.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import type { CreateOutcome, MachineRequest } from "../provider.ts";
import { unlimited } from "../size.ts";
import { formatSubnet, freeAddress, lastAddress } from "../subnet.ts";
import { containersOf, plainHostConfig, putFiles, recordIn, removeContainer } from "./containers.ts";
import type { OuterEngine } from "./engine.ts";
import { label, labelsOf, ownedBy, prefixOf } from "./labels.ts";
import { freePorts, isPortTaken, publishing } from "./loopback.ts";
import { asMachine, beingMade, inspect, limitsOf, machineSchema } from "./machine.ts";
import { type ClusterNetwork, endpointAt } from "./network.ts";
import { aliasesOf } from "./ports.ts";
import { bootFile } from "./recipe.ts";
import { modulesBind } from "./requirements.ts";
import { aptProxy, identityOf } from "./seed.ts";

/** How long a machine may take to shut down. */
const stopSeconds = 60;

/** What a machine is made of, and where. */
export interface Making {
  readonly request: MachineRequest;
  /** The image's name in the cluster file, and on the engine. */
  readonly image: string;
  readonly tag: string;
  readonly network: ClusterNetwork;
}

/** Makes machines on one engine. */
export class Maker {
  readonly #engine: OuterEngine;
  readonly #choosing = new Mutex();
  /** The addresses that are chosen, and in no label yet. */
  readonly #chosen = new Set<string>();

  constructor(engine: OuterEngine) {
    this.#engine = engine;
  }

  /** Once it is begun, it is not interrupted: it takes a second, and half a machine is of no use. */
  async create(making: Making): Promise<CreateOutcome> {
    const { signal } = new AbortController();
    const { request } = making;
    const limits = limitsOf(request.size ?? unlimited);
    const name = `${prefixOf(request)}-${request.name}`;
    const before = await inspect(this.#engine, name, signal);
    if (before && before.Config.Labels[label.cluster] !== request.clusterId)
      throw new BeltError(
        "provider.refused",
        `a container named ${name} already exists and does not belong to this cluster`,
        {
          hint: `Rename that container: docker rename ${name} NAME`,
        },
      );
    if (before && before.State.Status !== "created") return { kind: "exists", machine: asMachine(before) };
    if (before) await removeContainer(this.#engine, before.Id, signal); // it has never run
    const key = `${request.clusterId} ${request.name}`;
    const address = await this.#choosing.run(() => this.#chooseAddress(making, signal));
    beingMade.add(key);
    try {
      const container = await inspect(
        this.#engine,
        await this.#start({ ...making, name, address, limits }, signal),
        signal,
      );
      if (container) return { kind: "accepted", machine: asMachine(container) };
      throw new BeltError("provider.refused", `the container ${name} disappeared right after it was started`, {
        hint: "Run the command again.",
        retryable: true,
      });
    } finally {
      beingMade.delete(key);
      await this.#choosing.run(async () => this.#chosen.delete(address));
    }
  }

  async #chooseAddress({ request, network }: Making, signal: AbortSignal): Promise<string> {
    const containers = await containersOf(this.#engine, request.clusterId, signal);
    const taken = containers.flatMap((one) => recordIn(one, machineSchema)?.address ?? []);
    const address = freeAddress(network.subnet, new Set([...taken, ...this.#chosen, lastAddress(network.subnet)]));
    if (address === undefined)
      throw new BeltError(
        "provider.refused",
        `no free IP address is left in the cluster's subnet ${formatSubnet(network.subnet)}`,
        {
          hint: "The subnet cannot grow. Remove machines, or create a new cluster with a larger docker.subnet.",
        },
      );
    this.#chosen.add(address);
    return address;
  }

  async #start(
    making: Making & { name: string; address: string; limits: object },
    signal: AbortSignal,
  ): Promise<string> {
    const engine = this.#engine;
    const { request, image, tag, network, name, address, limits } = making;
    const { group, specHash, hostKey } = request;
    // Without volumes, the machine's engine could not use overlayfs. Those without a name go with their container.
    const VolumeOptions = { NoCopy: true, Labels: ownedBy(request) };
    const Mounts = ["/var/lib/docker", "/var/lib/containerd"].map((Target) => ({
      Type: "volume",
      Target,
      VolumeOptions,
    }));
    for (let tries = 1; ; tries += 1) {
      const ports = await freePorts(engine, [["22/tcp"], ["2376/tcp"]], signal);
      const { ExposedPorts, PortBindings } = publishing(ports);
      const subnet = formatSubnet(network.subnet);
      const record = { name: request.name, group, image, hostKey: hostKey.publicKey, specHash, address, subnet, ports };
      const id = await engine.create(
        `/containers/create?name=${name}`,
        {
          ...{
            Image: tag,
            Hostname: request.name,
            Entrypoint: [bootFile],
            Env: ["container=docker", "TERM=dumb", "COLUMNS=140"],
            Tty: true,
          },
          ...{ StopSignal: "SIGRTMIN+3", StopTimeout: stopSeconds, ExposedPorts },
          Labels: labelsOf("machine", record, request),
          HostConfig: {
            ...{ ...plainHostConfig, ...limits, Privileged: true, CgroupnsMode: "private" },
            ...{ Mounts, Binds: [modulesBind], Tmpfs: { "/run": "exec,mode=755" } },
            ...{ PortBindings, NetworkMode: network.name, RestartPolicy: { Name: "unless-stopped" } },
          },
          NetworkingConfig: { EndpointsConfig: { [network.name]: endpointAt(address, aliasesOf(group)) } },
        },
        signal,
      );
      try {
        await putFiles(engine, id, [...identityOf(request, id), ...aptProxy(engine.context.env)], signal);
        await engine.post(`/containers/${id}/start`, undefined, signal);
        return id;
      } catch (error) {
        await removeContainer(engine, id, signal).catch(() => {}); // or else it is listed as failed
        if (tries === 3 || !isPortTaken(messageOf(error))) throw error;
      }
    }
  }
}
