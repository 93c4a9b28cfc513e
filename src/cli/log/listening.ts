import type { Emit } from "../../state/events.ts";
import type { Library } from "../context.ts";

/** The same library, whose events are also heard by `hear`. `named` gets the name of the cluster, before it is opened if possible. */
export function listening(library: Library, hear: Emit, named: (cluster: string) => void = () => {}): Library {
  const both =
    (emit: Emit): Emit =>
    (event) => {
      hear(event);
      emit(event);
    };
  return {
    ...library,
    open: async (name, emit, file) => {
      named(name);
      return await library.open(name, both(emit), file);
    },
    openDescribed: async (description, emit) => {
      if (description.target.kind === "cluster") named(description.target.name);
      const cluster = await library.openDescribed(description, both(emit));
      named(cluster.name);
      return cluster;
    },
    newCluster: async (cluster) => {
      const made = await library.newCluster(cluster);
      named(cluster.name);
      return made;
    },
    importCluster: async (...args) => {
      const imported = await library.importCluster(...args);
      named(imported.name);
      return imported;
    },
    probeHosts: (names, { onEvent = () => {}, ...options }, signal) =>
      library.probeHosts(names, { ...options, onEvent: both(onEvent) }, signal),
    openImages: async (provider, emit = () => {}) => await library.openImages(provider, both(emit)),
  };
}
