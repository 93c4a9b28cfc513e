import path from "node:path";
import type { Host } from "../context.ts";

/** Facts about this host that the process knows. */
export type HostFacts = Pick<Host, "uid" | "pid" | "hostname" | "platform" | "nodeVersion" | "ownCommand"> & {
  /** The value of PATH. */
  readonly searchPath: string;
  /** For files written by programs that belt runs for the user. */
  readonly umask: number;
};

/** This host. Its parts are loaded at first use, since help needs none of them. */
export function realHost({ searchPath, umask, ...facts }: HostFacts): Host {
  const folders = searchPath.split(path.delimiter).filter((folder) => folder !== "");
  return {
    ...facts,
    beltVersion: async () => (await import("../../util/own-files.ts")).version,
    findProgram: async (name) => {
      const { findProgram } = await import("../../util/fs/host-files.ts");
      return await findProgram(name, folders);
    },
    runAttached: async (argv, env) =>
      (await import("../../util/process/attached-processes.ts")).runAttached({ argv, env, umask }),
    runStreaming: async (argv, env, output, signal) =>
      (await import("../../util/process/attached-processes.ts")).runStreaming({ argv, env, umask }, output, signal),
    serveSocket: async (onConnection) => (await import("../../util/net/unix-socket.ts")).serveUnixSocket(onConnection),
    answersAt: async (address, port, signal) =>
      (await import("../../util/net/answering.ts")).answersAt(address, port, signal),
    writeFile: async (file, text, mode) =>
      (await import("../../util/fs/output-file.ts")).writeOutputFile(file, text, mode),
    makeFolder: async (folder) => (await import("../../util/fs/files.ts")).makeFolder(folder),
    openLog: async (...words) => (await import("../../util/fs/log-folder.ts")).openLog(...words),
    logsIn: async (folder) => (await import("../../util/fs/log-folder.ts")).logsIn(folder),
    readText: async (file) => (await import("../../util/process/host-facts.ts")).readTextIfReadable(file),
    exists: async (file) => (await import("../../util/fs/host-files.ts")).pathExists(file),
  };
}
