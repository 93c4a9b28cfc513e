import type { EngineSpec } from "../../config/types.ts";
import { createAuthority } from "../../pki/create-authority.ts";
import type { ImageStore, Machine, MachineRequest } from "../../providers/provider.ts";
import { generateKeyPair } from "../../ssh/keys.ts";
import type { Dependencies } from "../../state/dependencies.ts";
import { digest } from "../../util/digest.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { bootDeadlineMs } from "../context.ts";
import type { OpenProvider } from "../fleet.ts";
import { bootstrapContext } from "../hosts/bootstrap-context.ts";
import { inspectHost } from "../hosts/inspect/inspect-host.ts";
import { installEngine } from "../hosts/packages/install-engine.ts";
import type { Step } from "../hosts/steps/step.ts";
import { operatorLogin, reachWith, Sessions } from "../sessions.ts";

/** The bootstrap steps that are the same for every machine, and can therefore be part of an image. */
const bakeSteps: readonly Step[] = [inspectHost, installEngine];

/** The engine that a new cluster gets; its version is in the image's record. */
const engineSpec: EngineSpec = { version: undefined, install: "auto", api: "off", daemon: {}, mirrors: [] };

/** The suffix of names of images with an engine. */
const engineSuffix = "-docker";

/** An image to build, and the store for it. */
export interface Baking {
  readonly open: OpenProvider;
  readonly images: ImageStore;
  readonly name: string;
  /** Receives the tools' output. */
  readonly onLine?: (line: string) => void;
}

/**
 * Builds an image: a base image from the distribution's packages and, for an image with an engine, a layer on top, built on a
 * temporary machine by the same step that installs engines everywhere. An existing image is left alone.
 *
 * @returns whether anything was built.
 */
export async function bakeImage(baking: Baking, deps: Dependencies, signal: AbortSignal): Promise<boolean> {
  const { images, name } = baking;
  if (await isReady(images, name, signal)) return false;
  if (!name.endsWith(engineSuffix)) return await buildBase(baking, name, deps, signal);
  const base = name.slice(0, -engineSuffix.length);
  await buildBase(baking, base, deps, signal);
  // Two commands on this host, even of different users, must not bake the same image at the same time.
  return await images.exclusively(name, signal, async () => {
    if (await isReady(images, name, signal)) return false;
    await reported(deps, `install Docker Engine into the image ${name}`, () => bakeLayer(baking, base, deps, signal));
    return true;
  });
}

async function buildBase(
  { images, onLine = () => {} }: Baking,
  name: string,
  deps: Dependencies,
  signal: AbortSignal,
): Promise<boolean> {
  if (await isReady(images, name, signal)) return false;
  await reported(deps, `build the image ${name} from the distribution's packages`, () =>
    images.build(name, onLine, signal),
  );
  return true;
}

async function isReady(images: ImageStore, name: string, signal: AbortSignal): Promise<boolean> {
  return (await images.list(signal)).some((image) => image.name === name && image.state === "ready");
}

async function reported(deps: Dependencies, work: string, act: () => Promise<void>): Promise<void> {
  deps.emit({ event: "work-started", at: deps.clock.now(), work });
  await act();
  deps.emit({ event: "work-finished", at: deps.clock.now(), work, effect: "changed" });
}

async function bakeLayer(
  { open, images, name }: Baking,
  base: string,
  deps: Dependencies,
  signal: AbortSignal,
): Promise<void> {
  const { provider, plugin } = open;
  // The same id each time, so that the next bake finds and removes what a killed one left behind.
  const clusterId = digest({ image: name });
  await provider.remove(await provider.list(clusterId, signal), signal);
  const key = generateKeyPair("belt image bake");
  const request: MachineRequest = {
    name: "bake",
    group: "bake",
    clusterId,
    clusterName: name,
    size: undefined,
    authorizedKeys: [key.publicKey],
    hostKey: generateKeyPair("bake"),
    specHash: clusterId,
    options: plugin.options.parse({ image: base }),
  };
  await using sessions = new Sessions({
    reach: reachWith(deps),
    privateKey: async () => key.privateKey,
    hostKeys: async () => [request.hostKey.publicKey],
    clock: deps.clock,
    ssh: {},
    asOperator: operatorLogin(deps),
  });
  const [outcome] = await provider.create([request], signal);
  try {
    if (!outcome || outcome.kind === "refused") throw noMachine(name, outcome?.error);
    const engine = await installOn(sessions, outcome.machine, deps, signal);
    await sessions.drop(outcome.machine);
    await images.keep(outcome.machine, name, engine, signal);
  } finally {
    const { signal: never } = new AbortController(); // cleanup continues when the command is interrupted
    await provider.remove(await provider.list(clusterId, never), never);
    await provider.shared?.remove(clusterId, never);
  }
}

/** Installs the engine and disables its service, so that a machine made from the image starts it only once it is configured. */
async function installOn(
  sessions: Sessions,
  machine: Machine,
  deps: Dependencies,
  signal: AbortSignal,
): Promise<string> {
  const session = await sessions.open(machine, bootDeadlineMs, signal);
  const authority = createAuthority({ commonName: "belt image bake", clock: deps.clock });
  const context = bootstrapContext({ deps, engineSpec, authority, beforeChange: async () => {} }, session);
  for (const step of bakeSteps) await step.run(context, signal);
  const argv = ["systemctl", "disable", "--quiet", "--now", "docker.socket", "docker.service"];
  const { code, stdout, stderr } = await session.connection.exec(argv, { signal, sudo: true });
  const said = (stderr.trim() || stdout.trim()).split("\n").at(-1);
  if (code !== 0)
    throw new BeltError(
      "ssh.command-failed",
      `${machine.name}: ${quoteCommand(argv)} failed with code ${code}: ${said}`,
    );
  const { engineVersion } = context.facts;
  if (engineVersion !== undefined) return engineVersion;
  throw new BeltError("engine.install", "the engine was installed into the image, but does not report its version");
}

/** With the provider's reason and advice: on a new host, this is the first machine that it is asked for. */
function noMachine(image: string, cause: Error | undefined): BeltError {
  const what = `cannot create a machine to bake the image ${image}${cause ? `: ${cause.message}` : ""}`;
  const hint = isBeltError(cause) ? cause.hint : undefined;
  return new BeltError("provider.refused", what, { ...(hint === undefined ? {} : { hint }), cause });
}
