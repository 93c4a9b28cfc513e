import type { ImageStore, Problem, ProviderSpec } from "../../providers/provider.ts";
import type { Dependencies } from "../../state/dependencies.ts";
import { BeltError } from "../../util/errors.ts";
import { Fleet } from "../fleet.ts";
import { registryFor } from "../plugins/registry-for.ts";
import { bakeImage } from "./bake.ts";

/** The base images of one provider. */
export interface Images extends AsyncDisposable {
  readonly store: ImageStore;
  /** The problems that prevent building an image. */
  check(signal: AbortSignal): Promise<readonly Problem[]>;
  /**
   * Builds an image, with an engine if its name says so; `onLine` receives the tools' output. Resolves with whether anything was
   * built.
   */
  bake(image: string, onLine: (line: string) => void, signal: AbortSignal): Promise<boolean>;
}

/** The input to `check` without machines: it finds only general problems. */
const noMachines: ProviderSpec = {
  clusterId: "",
  clusterName: "",
  requests: [],
  groups: [],
  firewall: undefined,
  pools: [],
  options: undefined,
  authorizedKeys: async () => [],
};

/** Opens the base images of a provider that builds its own. @throws BeltError `usage.invalid` for one that does not. */
export async function openImages(name: string, deps: Dependencies): Promise<Images> {
  const fleet = new Fleet({ ...deps, providers: await registryFor(deps, { folder: deps.cwd, paths: {} }) });
  const open = await fleet.open(name);
  const { images } = open.provider;
  if (!images)
    throw new BeltError("usage.invalid", `the provider ${name} does not build images`, {
      reason: "unsupported",
      hint: "Name a provider that does, for example: belt image ls --provider local",
    });
  return {
    store: images,
    check: (signal) => open.provider.check(noMachines, signal),
    bake: (image, onLine, signal) => bakeImage({ open, images, name: image, onLine }, deps, signal),
    [Symbol.asyncDispose]: () => fleet[Symbol.asyncDispose](),
  };
}
