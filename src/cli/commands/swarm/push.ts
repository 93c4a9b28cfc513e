import { BeltError } from "../../../util/errors.ts";
import { compressNames, parseRanges } from "../../../util/ranges/ranges.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { dryRun } from "../../arguments/options.ts";
import { count } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import { wouldDo } from "../../dry-run.ts";
import { perform } from "../../perform.ts";

/** Sends images to nodes, without a registry. */
export const push: CliCommand = {
  usage: "[image...]",
  details:
    "Sends images from the engine that your docker client uses, or from a tar, to all nodes at once, over SSH. Each node gets only the layers that it lacks. An image keeps its name, and also gets localhost:1/NAME:HASH, which follows its content. Machines that join later get the pushed images that services use from another node. Running services are not restarted.",
  options: [
    dryRun,
    { flags: "--nodes <range>", alias: "--to", summary: "Only these machines (default: all nodes)", repeatable: true },
    {
      flags: "--input <file>",
      summary: "A tar of docker save or an OCI layout, - for standard input; without names, all its images",
    },
  ],
  examples: [
    ["belt push shop/web:1.4 shop/api:1.4", "Two images of the local engine, to all nodes"],
    ["belt push shop/web:1.4 --nodes 'node[1:3]'", "To three nodes"],
    ["belt push --input images.tar.gz", "All images of a file; no local engine is needed"],
  ],
  json: "lines",
  run: async (call, context) => {
    const [file, ranges] = [call.text("--input"), call.list("--nodes")];
    if (call.args.length === 0 && file === undefined)
      throw new BeltError("usage.invalid", "push needs an image or --input", {
        hint: "For example: belt push web:1.4",
      });
    if (file === "" || (file === "-" && context.io.terminal.stdin))
      throw new BeltError("usage.invalid", "--input needs a file, or - with a tar on standard input", {
        hint: "For example: belt push --input images.tar",
      });
    const options = {
      to: ranges.length === 0 ? undefined : parseRanges(ranges),
      input: file === "-" ? context.io.stdin : file,
    };
    return await perform(context, async (cluster) => {
      const images = call.args.length > 0 ? call.args.join(", ") : `all images in ${file}`;
      const where = options.to ? compressNames(options.to) : "all nodes";
      wouldDo(context, `send ${images} to ${where} of cluster ${cluster.name}`);
      const outcome = await cluster.push(call.args, options, context.signal);
      const sent = outcome.nodes.flatMap(({ images }) => images);
      const [references, nodes] = [new Set(sent.map(({ reference }) => reference)), outcome.nodes.length];
      const bytes = bytesText(sent.reduce((sum, { sentBytes }) => sum + sentBytes, 0));
      const what = [...references].join(", ");
      return {
        outcome,
        done: `Pushed ${what} to ${count(nodes, "node")}: ${bytes} sent`,
        unchanged: `Nothing changed: ${count(nodes, "node")} already had ${what}`,
      };
    });
  },
};
