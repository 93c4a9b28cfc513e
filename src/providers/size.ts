import { BeltError, messageOf } from "../util/errors.ts";
import type { FileFault } from "./file-request.ts";

/** The limits of one machine; an undefined one means that only the host limits it. */
export interface Size {
  readonly memoryBytes: number | undefined;
  /** In processors: 0.5 is half of one. */
  readonly cpus: number | undefined;
}

/** The size of a machine that may use everything the host has. */
export const unlimited = "unlimited";

const mebibyte = 1024 * 1024;
/** systemd and sshd need about 10 MiB, and the engine another 50. */
const leastMemoryBytes = 64 * mebibyte;
/** The kernel refuses a quota below one hundredth of a processor. */
const leastCpus = 0.01;

/**
 * Parses a size: `unlimited`, `512mb`, `8192MB`, `2gb`, `2cpu` or `2cpu-4gb`. A megabyte is 1,048,576 bytes, as in Docker.
 *
 * @throws BeltError `usage.invalid` with the reason.
 */
export function parseSize(text: string): Size {
  const lower = text.trim().toLowerCase();
  if (lower === unlimited) return { memoryBytes: undefined, cpus: undefined };
  const match = /^(?:(\d+(?:\.\d+)?)cpu-)?(\d+(?:\.\d+)?)(mb|gb)$|^(\d+(?:\.\d+)?)cpu$/.exec(lower);
  if (!match) throw invalid(text, "is not a valid size");
  const [, cpuWithMemory, amount, unit, cpuAlone] = match;
  const cpu = cpuWithMemory ?? cpuAlone;
  const memoryBytes = amount === undefined ? undefined : Math.round(Number(amount) * factor(unit));
  const cpus = cpu === undefined ? undefined : Number(cpu);
  if (memoryBytes !== undefined && memoryBytes < leastMemoryBytes)
    throw invalid(text, "is too little memory: a machine needs at least 64mb");
  if (cpus !== undefined && cpus < leastCpus)
    throw invalid(text, "is too little CPU: a machine needs at least 0.01cpu");
  return { memoryBytes, cpus };
}

/** The usual spelling of a size. */
export function formatSize({ memoryBytes, cpus }: Size): string {
  const mebibytes = memoryBytes === undefined ? undefined : Number((memoryBytes / mebibyte).toFixed(3));
  const memory = mebibytes && (mebibytes % 1024 === 0 ? `${mebibytes / 1024}gb` : `${mebibytes}mb`);
  return [cpus && `${cpus}cpu`, memory].filter(Boolean).join("-") || unlimited;
}

function factor(unit: string | undefined): number {
  return unit === "gb" ? 1024 * mebibyte : mebibyte;
}

function invalid(text: string, what: string): BeltError {
  return new BeltError("usage.invalid", `"${text}" ${what}`, {
    hint: "Give memory, CPUs or both, such as 512mb, 2gb, 2cpu or 2cpu-4gb; or unlimited.",
  });
}

/** Why a size is not valid, if it is not. */
export function sizeError(text: string): string | undefined {
  try {
    parseSize(text);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

/** The invalid sizes of a cluster file. */
export function sizeFaults(sizes: readonly string[]): readonly FileFault[] {
  return sizes.flatMap((size) => {
    const error = sizeError(size);
    return error === undefined ? [] : [{ size, message: `${error}; use 512mb, 2gb, 2cpu or 2cpu-4gb` }];
  });
}
