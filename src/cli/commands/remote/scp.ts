import path from "node:path";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { BeltError } from "../../../util/errors.ts";
import { parseRange } from "../../../util/ranges/ranges.ts";
import { dryRun } from "../../arguments/options.ts";
import { count } from "../../arguments/units.ts";
import { selectMachines } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { stoppable } from "../../host/stoppable.ts";
import { openCluster } from "../../open-cluster.ts";
import { plainConfig } from "../../plain-ssh.ts";
import { prefixLines, widest } from "../../render/machine-output.ts";
import { pastGreetings } from "./scp-greeting.ts";

/** How many copies run at a time. */
const maxAtOnce = 16;

/** Copies files to and from machines with this host's scp. */
export const scp: CliCommand = {
  usage: "<place...>",
  details:
    "The last argument is the destination; all others are sources. A path on machines is written RANGE:PATH. Copying to several machines gives each one a copy; copying from several puts each machine's files into a folder with its name. Uses this host's scp with the cluster's key and pinned host keys. The exit code is the highest of all copies.",
  options: [dryRun, { flags: "-r, --recursive", summary: "Copy folders with their contents" }],
  examples: [
    ["belt scp site.tar.gz 'node[1:4]:/srv/'", "One file to four machines"],
    ["belt scp 'node[1:4]:/var/log/syslog' logs/", "Their logs, into logs/node1/ and so on"],
    ["belt scp -r mg1:/etc/docker .", "A folder from one machine"],
  ],
  json: "none",
  run: async (call, context) => {
    const from = call.args.slice(0, -1).map(readLocation);
    const to = readLocation(call.args.at(-1) ?? "");
    const names = namesOf(from, to);
    await using cluster = await openCluster(context);
    const program = await context.io.host.findProgram("scp");
    if (program === undefined) throw noScp();
    const views = await selectMachines(cluster, names, context.signal);
    wouldDo(
      context,
      `copy ${call.args.slice(0, -1).join(" ")} to ${call.args.at(-1)}, with ${count(names.length, "machine")}: ${names.join(" ")}`,
    );
    const folder = path.resolve(context.io.cwd, cluster.folder);
    const config = path.join(folder, "ssh_config");
    await context.io.host.writeFile(config, await plainConfig(context, cluster, views), 0o600);
    const recursive = call.flag("--recursive") ? ["-r"] : [];
    const options = ["-q", "-F", config, ...(await pastGreetings(context, folder)), ...recursive];
    const argvFor = (name: string): readonly string[] => {
      const at = (location: Location): string =>
        location.names ? `${name}:${location.path}` : localPath(location.path);
      const target = to.names || names.length === 1 ? at(to) : `${localPath(to.path).replace(/\/?$/, "/")}${name}/`;
      return [program, ...options, "--", ...from.map(at), target];
    };
    if (!to.names && names.length > 1) await makeFolders(context, to.path, names);
    return await stoppable(context, async (inner) => await copyAll(inner, names, argvFor));
  },
};

/** A location on this host, or on machines. */
interface Location {
  readonly names: readonly string[] | undefined;
  readonly path: string;
}

/** `node[1:4]:/srv/` is on machines; a path without a colon, or with a slash before it, is local. A range may contain colons. */
function readLocation(arg: string): Location {
  const match = /^((?:[^:/[\]]|\[[^\]]*\])+):(.*)$/s.exec(arg);
  return match ? { names: parseRange(match[1] ?? ""), path: match[2] ?? "" } : { names: undefined, path: arg };
}

function namesOf(from: readonly Location[], to: Location): readonly string[] {
  if (from.length === 0) throw onlyOne();
  const remote = from.filter(({ names }) => names !== undefined);
  if (to.names && remote.length === 0) return to.names;
  const [first, ...others] = remote;
  const isOne = others.every(({ names }) => names?.join() === first?.names?.join());
  if (!to.names && first?.names && remote.length === from.length && isOne) return first.names;
  throw new BeltError("usage.invalid", "scp needs one side on machines (NAME:PATH) and the other on this host", {
    hint: "belt scp FILE 'node[1:4]:/srv/', or belt scp node1:/etc/hosts .",
  });
}

function onlyOne(): BeltError {
  return new BeltError("usage.invalid", "scp needs a source and a destination", { hint: "belt scp FILE node1:/srv/" });
}

/** A local file whose name has a colon would be taken for a location on another host. */
function localPath(file: string): string {
  return /^[^/]*:/.test(file) ? `./${file}` : file;
}

async function makeFolders({ io }: CliContext, folder: string, names: readonly string[]): Promise<void> {
  for (const name of names) await io.host.makeFolder(path.join(path.resolve(io.cwd, folder), name));
}

async function copyAll(
  context: CliContext,
  names: readonly string[],
  argvFor: (name: string) => readonly string[],
): Promise<number> {
  const { io } = context;
  const width = widest(names);
  const codes = await mapBounded(names, maxAtOnce, async (name) => {
    const said: Buffer[] = [];
    const keep = (chunk: Buffer): void => void said.push(chunk);
    const output = { onStdout: keep, onStderr: keep };
    const code = await io.host.runStreaming(argvFor(name), io.env, output, context.signal);
    const lines = Buffer.concat(said).toString().split("\n").filter(Boolean);
    io.stderr.write(prefixLines(name, lines, width));
    return code;
  });
  const failed = codes.find((code) => code.status === "rejected");
  if (failed?.status === "rejected") throw failed.reason;
  return Math.max(exitCodes.done, ...codes.map((code) => (code.status === "fulfilled" ? code.value : 1)));
}

function noScp(): BeltError {
  return new BeltError("usage.invalid", "there is no scp on this host", {
    reason: "missing-program",
    hint: "Install OpenSSH's client (Debian: openssh-client), or pipe: belt ssh node1 -- 'cat > FILE' < FILE",
  });
}
