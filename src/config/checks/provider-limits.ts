import type { FileFault } from "../../providers/file-request.ts";
import { describeIssues } from "../read/issues.ts";
import { entriesOf, lookUp, type MapTree, type Path, placeOf, problemAt, textOf } from "../read/tree.ts";
import { clusterFileJsonSchema } from "../schema/json-schema.ts";
import type { ProviderBlocks } from "../schema/provider-blocks.ts";
import type { SpecProblem } from "../types.ts";
import type { GroupMachines } from "./machines.ts";

/** Reports what a provider can never create from the file: unknown sizes, or more machines than its options allow. */
export function checkProviderLimits(
  tree: MapTree,
  groups: readonly GroupMachines[],
  { faults, values }: Pick<ProviderBlocks, "faults" | "values">,
): readonly SpecProblem[] {
  const usual = textOf(lookUp(tree, ["provider"]));
  return [...faults].flatMap(([provider, faultsOf]) => {
    if (!(provider in values)) return []; // the block's own problems are reported elsewhere
    const own = groups.filter(({ name }) => (textOf(lookUp(tree, ["groups", name, "provider"])) ?? usual) === provider);
    const sizes = own.flatMap(({ name }) => sizesOf(tree, ["groups", name]));
    const wish = {
      sizes: [...new Set(sizes.map(({ size }) => size))],
      machineCount: own.reduce((sum, { names }) => sum + names.length, 0),
      options: values[provider],
    };
    return faultsOf(wish).flatMap((fault) => placed(tree, fault, { provider, sizes }));
  });
}

interface WrittenSize {
  readonly path: Path;
  readonly size: string;
}

/** The sizes that a group and its overrides write. */
function sizesOf(tree: MapTree, group: Path): readonly WrittenSize[] {
  const overrides = entriesOf(lookUp(tree, [...group, "overrides"])).map(([key]) => [...group, "overrides", key]);
  return [group, ...overrides].flatMap((above) => {
    const path = [...above, "size"];
    const size = textOf(lookUp(tree, path));
    return size === undefined ? [] : [{ path, size }];
  });
}

function placed(
  tree: MapTree,
  fault: FileFault,
  { provider, sizes }: { readonly provider: string; readonly sizes: readonly WrittenSize[] },
): readonly SpecProblem[] {
  const paths =
    "option" in fault
      ? [[provider, fault.option]]
      : sizes.filter(({ size }) => size === fault.size).map(({ path }) => path);
  return paths.map((path) => problemAt(placeOf(tree, path), path, fault.message));
}

/** Checks the images of groups and overrides against the `image` option of their provider. */
export function checkImages(
  tree: MapTree,
  { values, options }: Pick<ProviderBlocks, "values" | "options">,
): readonly SpecProblem[] {
  const context = { tree, schema: () => clusterFileJsonSchema(options) };
  return findImages(tree).flatMap(({ path, provider, image }) => {
    const block = values[provider];
    if (typeof block !== "object" || block === null) return []; // the block's own problems are reported elsewhere
    const result = options[provider]?.safeParse({ ...block, image });
    if (result === undefined || result.success) return [];
    const issues = result.error.issues.filter((issue) => issue.path[0] === "image");
    if (issues.length === 0)
      return [problemAt(placeOf(tree, path), path, `the provider ${provider} has no images to choose from`)];
    return describeIssues(issues, { ...context, base: path.slice(0, -1) });
  });
}

interface NamedImage {
  readonly path: Path;
  readonly provider: string;
  readonly image: string;
}

function findImages(tree: MapTree): readonly NamedImage[] {
  const usual = textOf(lookUp(tree, ["provider"])) ?? "";
  return entriesOf(lookUp(tree, ["groups"])).flatMap(([name, { node }]) => {
    const group: Path = ["groups", name];
    const provider = textOf(lookUp(node, ["provider"])) ?? usual;
    const overrides = entriesOf(lookUp(node, ["overrides"])).map(([key]) => [...group, "overrides", key]);
    return [group, ...overrides].flatMap((above) => {
      const path = [...above, "image"];
      const image = textOf(lookUp(tree, path));
      return image === undefined ? [] : [{ path, provider, image }];
    });
  });
}
