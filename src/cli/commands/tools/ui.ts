import { BeltError } from "../../../util/errors.ts";
import type { CliCommand } from "../../command.ts";
import { exitCodes } from "../../exit-code.ts";
import { stoppable } from "../../host/stoppable.ts";
import { openCluster, quiet } from "../../open-cluster.ts";
import { printText, say } from "../../output.ts";
import { Access } from "../../ui/access.ts";
import { Board } from "../../ui/board.ts";
import { Feed } from "../../ui/feed.ts";
import { logStream } from "../../ui/logs.ts";
import { type Site, servePage } from "../../ui/server.ts";

/** How long the link that the browser is started with works, in milliseconds: other users of this host can see its arguments. */
const launchMs = 60_000;

/** Shows the swarm in a browser. */
export const ui: CliCommand = {
  usage: "",
  details:
    "Serves one page on 127.0.0.1, prints its link and opens your browser, until Ctrl-C. The page shows the swarm's health, what runs where, each service with its logs, and who is changing the cluster. If the quorum is lost, it shows what each machine says for itself.\n\nIt only reads, and installs nothing on the machines. A link works once; that browser then has access until belt ui ends.",
  options: [
    { flags: "--port <port>", summary: "Listen on this port (default: a free one)" },
    { flags: "--no-open", summary: "Only print the link" },
  ],
  examples: [
    ["belt ui", "Open the page"],
    ["belt ui --no-open --port 9000", "On a server, for a tunnel such as ssh -L 9000:127.0.0.1:9000"],
  ],
  seeAlso: [["belt status", "For the same health in the terminal, and for scripts"]],
  json: "none",
  run: async (call, outer) => {
    const { io, globals } = outer;
    const port = parsePort(call.text("--port") ?? "0");
    await using cluster = await openCluster(outer, quiet);
    const [board, access] = [new Board(io.clock), new Access(io.clock)];
    await using feed = await Feed.of(cluster, { board, clock: io.clock, named: globals.cluster }, outer.signal);
    outer.endHeartbeat?.();
    return await stoppable(outer, async (context) => {
      await using served = await servePage({ access, streams: streamsOf(board, feed) }, port);
      const link = (options: Parameters<Access["newCode"]>[0]): string =>
        `${served.origin}/#code=${access.newCode(options)}`;
      // Not wrapped: a broken link cannot be opened.
      const onUse = (): void => void io.stderr.write(`For another browser: ${link({ onUse })}\n`);
      const following = feed.run(context.signal);
      printText(context, link({ onUse }));
      say(context, `Showing ${cluster.name} at this link, which works once. Press Ctrl-C to end.`);
      const open = async (): Promise<void> => {
        if (call.flag("--no-open") || (await io.host.openInBrowser(link({ lastsMs: launchMs })))) return;
        say(context, "No browser could be started: open the link yourself.");
      };
      await Promise.all([following, open()]);
      return exitCodes.done;
    });
  },
};

function streamsOf(board: Board, feed: Feed): Site["streams"] {
  return {
    "/api/panels": (_query, signal) => board.read(signal),
    async *"/api/logs"(query, signal) {
      using held = feed.hold();
      yield* logStream(held.cluster.tasks, query, signal);
    },
  };
}

function parsePort(text: string): number {
  if (/^\d{1,5}$/.test(text) && Number(text) < 2 ** 16) return Number(text);
  throw new BeltError("usage.invalid", `--port: "${text}" is not a port from 0 to 65535`, {
    hint: "For example: --port 9000",
  });
}
