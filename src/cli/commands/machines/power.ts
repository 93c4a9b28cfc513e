import { agreed, moveLocalVolumes } from "../../arguments/overrides.ts";
import { alreadyText, count } from "../../arguments/units.ts";
import type { Call, CliCommand } from "../../command.ts";
import { workOnNamed } from "../../named-work.ts";

/** Powers machines on. */
export const start = powerCommand({
  action: "start",
  doing: "Starting",
  done: "Started",
  state: "running",
  forAll: "`belt up` starts all that are off",
});

/** Powers machines off. */
export const stop = powerCommand({
  action: "stop",
  doing: "Stopping",
  done: "Stopped",
  state: "stopped",
  details:
    "Shuts the machines down with their tasks. To start those elsewhere first, run belt evacuate before. Asks before it stops a whole cluster.",
  options: [moveLocalVolumes],
});

/** Reboots machines. */
export const restart = powerCommand({
  action: "restart",
  doing: "Restarting",
  done: "Restarted",
  state: "running",
  details:
    "Reboots the machines one at a time, managers last. Tasks start elsewhere first where they can; the others stop until their machine is back. All services have to run again before the next machine. If you name all machines of a cluster, every service stops until they are back, and the workers restart together: belt asks first.",
  options: [
    { flags: "--at-once", summary: "Restart workers together, without starting their tasks elsewhere first" },
    moveLocalVolumes,
  ],
});

interface PowerTexts {
  readonly action: "start" | "stop" | "restart";
  readonly doing: string;
  readonly done: string;
  readonly state: string;
  readonly details?: string;
  readonly forAll?: string;
  readonly options?: CliCommand["options"];
}

function powerCommand({ action, doing, done, state, options = [], ...more }: PowerTexts): CliCommand {
  const isAtOnce = (call: Call): boolean => action === "restart" && call.flag("--at-once");
  return {
    ...more,
    usage: "<range...>",
    options,
    examples: [
      [`belt ${action} node2`, "One machine"],
      [`belt ${action} 'node[1:4]'`, "Four machines"],
    ],
    json: "lines",
    completes: "machines",
    run: async (call, context) =>
      await workOnNamed(context, {
        ranges: call.words,
        doing,
        ...(action === "start" ? {} : { guard: isAtOnce(call) ? "restart-at-once" : action }),
        run: async ({ machines }, names, accepted) => {
          const how = { ...(action === "start" ? {} : agreed(call)), ...accepted };
          const outcome =
            action === "restart"
              ? await machines.restart(names, { ...how, atOnce: isAtOnce(call) }, context.signal)
              : await machines.power(names, { ...how, action }, context.signal);
          const unchanged = `Nothing changed: ${alreadyText(names, state)}`;
          return { outcome, done: `${done} ${count(names.length, "machine")}`, unchanged, next: "belt status" };
        },
      }),
  };
}
