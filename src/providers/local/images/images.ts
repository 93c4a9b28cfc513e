import path from "node:path";
import { BeltError } from "../../../util/errors.ts";
import { makeFolder, movePath, removePath, writeFileAtomic } from "../../../util/fs/files.ts";
import { isRealFolder, namesIn } from "../../../util/fs/host-files.ts";
import type { ImageInfo } from "../../image-info.ts";
import type { ImageStore, Machine } from "../../provider.ts";
import type { Host } from "../host/host.ts";
import { imageFolder, machineFolder } from "../layout.ts";
import { mustRecordOf } from "../machines/machine.ts";
import { powerOff } from "../machines/power.ts";
import { imageNames } from "../options.ts";
import { buildBase, codenames, describeImage } from "./base-image.ts";

/** The images that machines are created from. */
export function openImages(host: Host): ImageStore {
  return {
    list: () => Promise.all(imageNames.map((name) => imageInfo(host, name))),
    build: async (name, onLine, signal) => {
      requireKnown(name);
      if (codenames[name] === undefined) {
        throw new BeltError(
          "usage.invalid",
          `${name} is not a base image: it adds Docker Engine on top of a base image`,
          {
            hint: `Build it with: belt image bake ${name}`,
          },
        );
      }
      await withImages(host, signal, async () => {
        if (!(await host.store.readImage(name))) await buildBase(host, name, onLine, signal);
      });
    },
    keep: async (machine, name, engine, signal) => {
      await withImages(host, signal, async () => {
        await requireKeepable(host, machine.image, name);
        await keepLayer(host, { machine, plan: { name, engine } }, signal);
      });
    },
    exclusively: (name, signal, work) => {
      requireKnown(name);
      return withLock(host, `.${name}.lock`, signal, work);
    },
    remove: (name, signal) => removeImage(host, name, signal),
  };
}

async function imageInfo(host: Host, name: string): Promise<ImageInfo> {
  const record = await host.store.readImage(name);
  return {
    name,
    state: record ? "ready" : "missing",
    base: record?.base ?? (codenames[name] === undefined ? name.replace(/-docker$/, "") : undefined),
    engine: record?.engine,
    bytes: record?.bytes ?? 0,
    createdAt: record?.createdAt,
  };
}

/** One process at a time builds or removes images on this host, so that two commands build the same image once. */
async function withImages<T>(host: Host, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  return await withLock(host, ".lock", signal, work);
}

async function withLock<T>(host: Host, lock: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  const folder = path.dirname(imageFolder(host.store.root, "any"));
  await host.store.makeRoot();
  await makeFolder(folder);
  await using _lock = await host.lock(path.join(folder, lock), signal);
  return await work();
}

async function removeImage(host: Host, name: string, signal: AbortSignal): Promise<void> {
  requireKnown(name);
  await withImages(host, signal, async () => {
    const trash = `${imageFolder(host.store.root, `.${name}`)}.removed`;
    // With the host locked, no new machine can get this image in the meantime.
    await host.locked(signal, async () => {
      await requireUnused(host, name);
      await host.command(["rm", "-rf", "--one-file-system", trash], { signal });
      await movePath(imageFolder(host.store.root, name), trash);
    });
    await host.command(["rm", "-rf", "--one-file-system", trash], { signal });
  });
}

async function requireUnused(host: Host, name: string): Promise<void> {
  const machines = (await host.store.allMachines()).filter((machine) => machine.image === name);
  const images = (await Promise.all(imageNames.map((image) => host.store.readImage(image)))).filter(
    (image) => image?.base === name,
  );
  const users = [
    ...images.map((image) => `the image ${image?.name}`),
    ...machines.map((machine) => `${machine.name} of ${machine.clusterName}`),
  ];
  if (users.length === 0) return;
  throw new BeltError("guard.removal", `the image ${name} is in use by ${users.slice(0, 5).join(", ")}${more(users)}`, {
    hint: "Remove those machines or images first.",
  });
}

function more(users: readonly string[]): string {
  return users.length > 5 ? `, and ${users.length - 5} more` : "";
}

async function requireKeepable(host: Host, machineImage: string, name: string): Promise<void> {
  requireKnown(name);
  if (name !== `${machineImage}-docker`) {
    throw new BeltError(
      "usage.invalid",
      `a machine created from ${machineImage} cannot be saved as the image ${name}`,
      { reason: "unsupported", hint: `The machine can only be saved as ${machineImage}-docker.` },
    );
  }
  if (await host.store.readImage(name)) {
    throw new BeltError("guard.removal", `the image ${name} already exists`, {
      hint: `Remove it first: belt image rm ${name}`,
    });
  }
}

function requireKnown(name: string): void {
  if (imageNames.some((known) => known === name)) return;
  throw new BeltError("usage.invalid", `there is no image ${name}`, {
    reason: "not-found",
    hint: `Images: ${imageNames.join(", ")}.`,
  });
}

/** Files that belong only to the machine that the layer was created on, or that nobody needs. */
const own = [
  ...["etc/hostname", "etc/hosts", "etc/resolv.conf", "etc/machine-id", "var/lib/dbus/machine-id"],
  // An engine up to 20.10 stores its id in this file, and no two nodes of a swarm may share one.
  ...["etc/docker/key.json", "root/.ssh", "root/.bash_history", "root/.cache", "root/.lesshst"],
  ...["var/lib/systemd/random-seed", "var/lib/systemd/credential.secret", "var/lib/systemd/timers"],
];

/** Folders that are emptied but kept. */
const emptied = ["tmp", "var/tmp", "run", "var/log/journal", "var/lib/apt/lists", "var/cache/apt", "var/cache/debconf"];

/** The name of the new image, and the version of its engine. */
export interface LayerPlan {
  readonly name: string;
  readonly engine: string;
}

/**
 * Saves the changes on a machine as an image on top of the machine's own. The machine is first powered off, and can only be
 * removed afterwards. The engine's data under `/var/lib` is not included. Call with the images locked.
 */
export async function keepLayer(
  host: Host,
  kept: { readonly machine: Machine; readonly plan: LayerPlan },
  signal: AbortSignal,
): Promise<void> {
  const { machine, plan } = kept;
  const record = await mustRecordOf(host.store, machine);
  const folder = machineFolder(host.store.root, record);
  await powerOff(host, machine, signal);
  await host.store.writeMachine({ ...record, phase: "removing" });
  await host.command(["umount", path.join(folder, "root")], { signal });

  const draft = `${imageFolder(host.store.root, `.${plan.name}`)}.draft`;
  await host.command(["rm", "-rf", "--one-file-system", draft], { signal });
  await makeFolder(draft);
  const layer = path.join(draft, "root");
  if (!(await movePath(path.join(folder, "upper"), layer)))
    throw new BeltError("machine.failed", `${machine.name} has no file system changes to save as an image`);
  await cleanLayer(layer);
  const image = await describeImage(host, { ...plan, base: record.image, folder: layer }, signal);
  await writeFileAtomic(path.join(draft, "image.json"), JSON.stringify(image, undefined, 2));
  await movePath(draft, imageFolder(host.store.root, plan.name));
}

/** Removes from a layer what must not be on two machines, or on any. Never follows links that a machine created. */
export async function cleanLayer(layer: string): Promise<void> {
  for (const file of own) await removeInside(layer, file);
  for (const key of await namesInside(layer, "etc/ssh"))
    if (key.startsWith("ssh_host_")) await removeInside(layer, `etc/ssh/${key}`);
  for (const folder of emptied)
    for (const name of await namesInside(layer, folder)) await removeInside(layer, `${folder}/${name}`);
  await removeLogs(layer, "var/log");
}

/** Deletes logs but keeps their folders, because programs do not recreate them. */
async function removeLogs(layer: string, folder: string): Promise<void> {
  for (const name of await namesInside(layer, folder)) {
    const inside = `${folder}/${name}`;
    if (await isRealFolder(path.join(layer, inside))) await removeLogs(layer, inside);
    else await removeInside(layer, inside);
  }
}

async function removeInside(layer: string, file: string): Promise<void> {
  if (await hasRealParents(layer, file)) await removePath(path.join(layer, file));
}

async function namesInside(layer: string, folder: string): Promise<readonly string[]> {
  return (await hasRealParents(layer, `${folder}/.`)) ? await namesIn(path.join(layer, folder)) : [];
}

async function hasRealParents(layer: string, file: string): Promise<boolean> {
  const parts = file.split("/").slice(0, -1);
  for (let depth = 1; depth <= parts.length; depth += 1)
    if (!(await isRealFolder(path.join(layer, ...parts.slice(0, depth))))) return false;
  return true;
}
