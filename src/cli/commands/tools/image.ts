import type { Images } from "../../../core/machines/images.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { dryRun } from "../../arguments/options.ts";
import { count, durationText } from "../../arguments/units.ts";
import type { Call, CliCommand, OptionSpec } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { endIfDryRun, wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { quiet } from "../../open-cluster.ts";
import { printJson, printTable, say } from "../../output.ts";
import { confirm } from "../../prompts/prompt.ts";
import { meetRequirements } from "../../prompts/requirements.ts";
import { openProgress } from "../../render/progress/progress.ts";

/** The option that selects the provider for the image commands. */
export const driverOption: OptionSpec = {
  flags: "--provider <provider>",
  alias: "--driver",
  summary: "The provider whose images to use (default: local)",
};

/** The provider whose images to use. */
export function imageDriver(call: Call): string {
  return call.text("--provider") ?? "local";
}

/** Builds base images now, so that the first `up` does not have to. */
export const imageBake: CliCommand = {
  usage: "[image...]",
  details:
    "Without an argument: debian-13-docker, the default of the local provider, and the bare image that it is based on.",
  options: [dryRun, driverOption],
  examples: [
    ["belt image bake", "The default image"],
    ["belt image bake debian-12 debian-12-docker", "Others"],
  ],
  json: "lines",
  run: async (call, context) => {
    const progress = openProgress(context, undefined);
    try {
      await using images = await context.library.openImages(imageDriver(call), progress.emit);
      const names = call.args.length > 0 ? call.args : ["debian-13-docker"];
      wouldDo(context, `build ${names.join(", ")}, except what is built already`);
      const isFree = await meetRequirements(context, images);
      if (isFree) for (const name of names) await bakeOne(context, images, name);
      endIfDryRun(context);
      await progress.close({ kind: "stopped", outcome: isFree ? "unchanged" : "declined" });
      return isFree ? exitCodes.done : exitCodes.declined;
    } catch (error) {
      await progress.close({ kind: "threw", error: context.signal.aborted ? context.signal.reason : error });
      throw error;
    }
  },
};

async function bakeOne(context: CliContext, images: Images, name: string): Promise<void> {
  const begun = context.io.clock.elapsed();
  const onLine = context.globals.debug ? (line: string) => say(context, line) : () => {};
  const isMade = await images.bake(name, onLine, context.signal);
  const took = durationText(context.io.clock.elapsed() - begun);
  say(context, isMade ? `Image ${name} is ready (${took}).` : `Image ${name} already exists.`);
}

/** Lists base images. */
export const imageLs: CliCommand = {
  usage: "",
  options: [driverOption],
  examples: [["belt image ls", "The images, with their engine version and size"]],
  json: "document",
  run: async (call, context) => {
    await using opened = await context.library.openImages(imageDriver(call), quiet);
    const images = await opened.store.list(context.signal);
    if (context.globals.json) {
      const documents = images.map((image) => ({
        ...image,
        base: image.base ?? null,
        engine: image.engine ?? null,
        createdAt: image.createdAt ?? null,
      }));
      printJson(context, { images: documents });
      return exitCodes.done;
    }
    const rows = images.map((image) => [
      image.name,
      image.state,
      image.base ?? "-",
      image.engine ?? "-",
      image.state === "ready" ? bytesText(image.bytes) : "-",
      image.createdAt?.slice(0, 10) ?? "-",
    ]);
    printTable(context, ["IMAGE", "STATE", "BASE", "ENGINE", "SIZE", "MADE"], rows);
    return exitCodes.done;
  },
};

/** Removes base images that no machine uses. */
export const imageRm: CliCommand = {
  usage: "<image...>",
  options: [dryRun, driverOption],
  examples: [["belt image rm debian-12-docker", "One image; it is rebuilt when a machine next needs it"]],
  json: "none",
  run: async (call, context) => {
    await using opened = await context.library.openImages(imageDriver(call), quiet);
    const images = count(call.args.length, "image");
    endIfDryRun(context, `remove ${images}: ${call.args.join(" ")}`);
    say(context, `Removing ${images}: ${call.args.join(" ")}`);
    const agreed = await confirm(context, { text: `Remove ${images}?`, what: `removing ${images}` });
    if (!agreed) return exitCodes.declined;
    const listed = await opened.store.list(context.signal);
    const absent = call.args.filter((image) => listed.some(({ name, state }) => name === image && state === "missing"));
    for (const image of call.args) await opened.store.remove(image, context.signal);
    for (const image of absent) say(context, `There was no image ${image} to remove.`);
    say(context, `Removed ${count(call.args.length - absent.length, "image")}.`);
    return exitCodes.done;
  },
};
