import { totalmem } from "node:os";
import path from "node:path";
import { findProgram, pathExists } from "../fs/host-files.ts";
import { freeBytes, readTextIfReadable } from "./host-facts.ts";
import type { HostReader } from "./kernel-modules.ts";

/** A look at the host that beltkit runs on. It only reads. */
export interface HostView extends HostReader {
  /** The numeric user id; -1 if the system has none. */
  readonly uid: number;
  /** The operating system as `process.platform` gives it. */
  readonly platform: string;
  readonly nodeVersion: string;
  readonly memoryBytes: number;
  /** The first program of this name on PATH, as an absolute path. */
  findProgram(name: string): Promise<string | undefined>;
  /** Free bytes on the file system of the nearest existing folder. */
  freeBytes(path: string): Promise<number | undefined>;
}

/** The host of this process. */
export function thisHost(): HostView {
  const folders = (process.env["PATH"] ?? "").split(path.delimiter).filter((folder) => folder !== "");
  return {
    uid: process.getuid?.() ?? -1,
    platform: process.platform,
    nodeVersion: process.version,
    memoryBytes: totalmem(),
    findProgram: (name) => findProgram(name, folders),
    exists: pathExists,
    readText: readTextIfReadable,
    freeBytes,
  };
}
