import { BeltError } from "../../../util/errors.ts";
import type { Machine, Problem, ResizeControl } from "../../provider.ts";
import { parseSize, type Size } from "../../size.ts";
import { type Cgroups, hostCgroups, isOccupied, limitCgroup, pinnedBytes } from "../host/cgroup.ts";
import type { Host } from "../host/host.ts";
import { mustRecordOf } from "./machine.ts";

/**
 * A size is a set of limits on a machine's cgroup. They can change while the machine runs, and its record keeps them for the next
 * boot. The record is written after the limits, so that it never shows a size that the machine does not have.
 */
export function openResize(host: Host): ResizeControl {
  return {
    restarts: false,
    check: async (machine, text) => {
      const { id } = await mustRecordOf(host.store, machine);
      const cgroups = await hostCgroups();
      const isTooLittle = (await isOccupied(cgroups, id)) && (await needsMore(cgroups, id, parseSize(text)));
      return isTooLittle ? tooLittle(machine, text) : undefined;
    },
    resize: async (machine, text) => {
      const size = parseSize(text);
      const record = await mustRecordOf(host.store, machine);
      const cgroups = await hostCgroups();
      if (await isOccupied(cgroups, record.id)) {
        if (await needsMore(cgroups, record.id, size)) throw refusal(machine, text);
        try {
          await limitCgroup(cgroups, record.id, size);
        } catch (error) {
          await limitCgroup(cgroups, record.id, parseSize(record.size));
          throw isBusy(error) ? refusal(machine, text) : error;
        }
      }
      await host.store.writeMachine({ ...record, size: text });
    },
  };
}

/**
 * With version 2 the kernel would kill processes to get below a limit. Version 1 refuses such a limit itself, but only once it is
 * set. Source: cgroup-v2, memory.max.
 */
async function needsMore(cgroups: Cgroups, id: string, { memoryBytes }: Size): Promise<boolean> {
  return memoryBytes !== undefined && (await pinnedBytes(cgroups, id)) >= memoryBytes;
}

function isBusy(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "EBUSY";
}

function tooLittle({ name }: Machine, size: string): Problem {
  return {
    message: `${name} currently uses more memory than ${size} allows`,
    hint: "Stop some of the machine's containers first, or choose a larger size.",
  };
}

function refusal(machine: Machine, size: string): BeltError {
  const { message, hint } = tooLittle(machine, size);
  return new BeltError("provider.refused", `${message}; its size was not changed`, { hint, retryable: true });
}
