import type { CliCommand } from "../../command.ts";
import { printJson, printText } from "../../output.ts";

/** Prints the version of belt, and with `--json` what it runs on. */
export const version: CliCommand = {
  usage: "",
  options: [{ flags: "--licenses", summary: "Print the licenses of everything inside this program" }],
  examples: [
    ["belt version", "One line"],
    ["belt version --licenses", "Who wrote what is inside, and under which terms"],
  ],
  json: "document",
  run: async (call, context) => {
    const { host } = context.io;
    const belt = await host.beltVersion();
    const inside = call.flag("--licenses") ? (await import("../../../util/licenses.ts")).licenses : undefined;
    if (context.globals.json)
      printJson(context, { belt, node: host.nodeVersion, platform: host.platform, licenses: inside });
    else printText(context, inside ?? `belt ${belt}\n`);
  },
};
