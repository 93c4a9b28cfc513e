import type { ListedHost } from "../cluster/hosts/given/host-words.ts";
import type { Dependencies } from "../cluster/record/dependencies.ts";
import type { ClusterSpec } from "../cluster/spec/types.ts";
import type { Cluster } from "../cluster/types.ts";
import { BeltError } from "../util/errors.ts";
import { describeFoundHosts } from "./describe-found-hosts.ts";
import type { Description, Library } from "./library.ts";

/** The part of the library for existing hosts, loaded at first use. */
export function hostsLibrary(
  dependencies: () => Promise<Dependencies>,
  open: (description: Description) => Promise<Cluster>,
): Pick<Library, "lookAtHosts" | "hostsFile" | "swarmFile"> {
  return {
    lookAtHosts: async (words, { description, ...options }, signal) => {
      const { lookAtHosts } = await import("../cluster/hosts/given/look-at-hosts.ts");
      const cluster = description && (await open(description));
      await cluster?.[Symbol.asyncDispose]();
      return await lookAtHosts(words, { ...options, spec: cluster?.spec }, await dependencies(), signal);
    },
    hostsFile: async ({ words, input, ...file }) => {
      const [{ parseHostWords }, { readHosts }, { withNamedRoles }, { hostsFileText }] = await Promise.all([
        import("../cluster/hosts/given/host-words.ts"),
        import("../cluster/hosts/given/read-hosts.ts"),
        import("../cluster/hosts/given/named-roles.ts"),
        import("../cluster/hosts/given/hosts-file.ts"),
      ]);
      const found =
        input === undefined
          ? undefined
          : readHosts(input.text, { name: input.file, areChosen: file.managers !== undefined });
      const given = found?.hosts ?? parseHostWords(words);
      const hosts = file.managers === undefined ? withNamedRoles(given) : given;
      const text = hostsFileText({ ...file, hosts, jump: file.jump ?? found?.jump, leftOut: found?.leftOut });
      const { machines } = await checked(text, await dependencies());
      const isByOrder = file.managers === undefined && hosts.every(({ role }) => role === undefined);
      return { text, understood: describeFoundHosts(found && { ...found, hosts }, machines, isByOrder) };
    },
    swarmFile: async (word, options, signal) => {
      const { swarmFileText } = await import("../cluster/hosts/given/swarm-hosts.ts");
      const deps = await dependencies();
      const text = await swarmFileText({ manager: await oneHost(word), ...options }, deps, signal);
      await checked(text, deps);
      return text;
    },
  };
}

async function oneHost(word: string): Promise<ListedHost> {
  const { parseHostWords } = await import("../cluster/hosts/given/host-words.ts");
  const [host, ...others] = parseHostWords([word]);
  if (host && others.length === 0) return host;
  throw new BeltError("usage.invalid", `${word} names several hosts`, { hint: "Name one manager of the swarm." });
}

/** Makes sure that `up` accepts the printed cluster file. @throws BeltError `spec.invalid` */
async function checked(text: string, deps: Dependencies): Promise<ClusterSpec> {
  const { parseText } = await import("../cluster/world/load-spec.ts");
  return await parseText({ file: "the new cluster file", text }, [], deps);
}
