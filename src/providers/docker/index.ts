import { z } from "zod";
import { Mutex } from "../../util/async/concurrency.ts";
import { createEach, removeEach, removeOutcomes } from "../outcomes.ts";
import { parseOptions } from "../parse-options.ts";
import type { Provider, ProviderPlugin, ProviderSpec } from "../provider.ts";
import { formatSize, parseSize, sizeError, sizeFaults, unlimited } from "../size.ts";
import { containersOf, labelsSchema, removeContainer } from "./containers.ts";
import { openConsole, openPower, openResize } from "./control.ts";
import { Maker } from "./create.ts";
import { OuterEngine } from "./engine.ts";
import { openImages } from "./images.ts";
import { label, type Owner, withLabel } from "./labels.ts";
import { listMachines, region } from "./machine.ts";
import { ensureNetwork, removeNetwork } from "./network.ts";
import { type DockerOptions, defaultBase, dockerOptions, providerName } from "./options.ts";
import { ensurePorts, inspectPorts, publishedPorts } from "./ports.ts";
import { tagOf } from "./recipe.ts";
import { findProblems, requireKernelAndDisk } from "./requirements.ts";

const parallel = 4;

const optionsIn = (options: unknown): DockerOptions => parseOptions(providerName, dockerOptions, options ?? {});

/** Machines as privileged containers on the user's own engine, each a Debian with systemd, sshd and its own engine. */
export const docker: ProviderPlugin = {
  name: providerName,
  title: "Machines as containers on your own Docker",
  pace: { pollMs: 100, batch: 1, parallel },
  hostKeys: "each",
  firewall: "none",
  publishes: true,
  options: dockerOptions,
  sizeOf: (size) => (sizeError(size) ? size : formatSize(parseSize(size))),
  fileFaults: ({ sizes }) => sizeFaults(sizes),
  describe: (options) => ({ image: optionsIn(options).image, region, defaultSize: unlimited }),
  open: async (context) => openDocker(new OuterEngine(context)),
};

function openDocker(engine: OuterEngine): Provider {
  const own = optionsIn(engine.context.cluster?.options);
  const base = own.baseImage ?? defaultBase;
  const tagFor = ({ image, baseImage = base }: DockerOptions): string => tagOf(image, baseImage);
  const [maker, networking] = [new Maker(engine), new Mutex()];
  const networkFor = ({ clusterId, clusterName }: Owner, options: DockerOptions, signal: AbortSignal) => {
    const before = () => requireKernelAndDisk(engine, tagFor(options), signal);
    return networking.run(() =>
      ensureNetwork(engine, { clusterId, clusterName, subnet: options.subnet, before }, signal),
    );
  };
  const ensure = async (spec: ProviderSpec, signal: AbortSignal): Promise<void> => {
    const options = optionsIn(spec.requests[0]?.options ?? spec.options);
    const place = async () => ({ image: tagFor(options), network: await networkFor(spec, options, signal) });
    await ensurePorts(engine, spec, place, signal);
  };
  return {
    name: providerName,
    check: (spec, signal) => findProblems(engine, spec, signal),
    list: (clusterId, signal) => listMachines(engine, clusterId, signal),
    clusters: async (name, signal) => {
      const named = (await containersOf(engine, undefined, signal)).filter(
        ({ Labels }) => Labels[label.clusterName] === name,
      );
      return [
        ...new Set(named.flatMap(({ Labels }) => (Labels[label.kind] === "machine" && Labels[label.cluster]) || [])),
      ];
    },
    create: async (requests, signal) => {
      signal.throwIfAborted();
      return await createEach(requests, parallel, async (request) => {
        const options = optionsIn(request.options);
        const network = await networkFor(request, options, signal);
        return await maker.create({ request, image: options.image, tag: tagFor(options), network });
      });
    },
    remove: async (machines, signal) =>
      removeOutcomes(machines, await removeEach(machines, 8, ({ id }) => removeContainer(engine, id, signal))),
    shared: {
      inspect: (spec, signal) => inspectPorts(engine, spec, signal),
      ensure,
      remove: (clusterId, signal) => removeShared(engine, clusterId, signal),
    },
    published: (clusterId, signal) => publishedPorts(engine, clusterId, signal),
    power: openPower(engine, (machine, signal) => networkFor(machine, own, signal)),
    resize: openResize(engine),
    console: openConsole(engine),
    images: openImages(engine, base),
    [Symbol.asyncDispose]: () => engine[Symbol.asyncDispose](),
  };
}

const volumesSchema = z.object({ Volumes: z.array(z.object({ Name: z.string(), Labels: labelsSchema })).nullish() });

/** Removes what is left once the machines are gone. A container that was removed by hand has left its volumes. */
async function removeShared(engine: OuterEngine, clusterId: string, signal: AbortSignal): Promise<readonly string[]> {
  const containers = await containersOf(engine, clusterId, signal);
  if (containers.some(({ Labels }) => Labels[label.kind] === "machine")) return [];
  for (const { Id } of containers) await removeContainer(engine, Id, signal);
  const { Volumes } = await engine.get(`/volumes?${withLabel(label.cluster, clusterId)}`, volumesSchema, signal);
  for (const { Name, Labels } of Volumes ?? [])
    if (Labels[label.cluster] === clusterId) await engine.delete(`/volumes/${Name}`, signal);
  await removeNetwork(engine, clusterId, signal);
  return containers.length > 0 ? ["the relay container for published ports"] : [];
}
