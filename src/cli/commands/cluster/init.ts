import path from "node:path";
import type { HostsFrom } from "../../../api/workspace.ts";
import { mostBytes, tooLarge } from "../../../core/hosts/adopt/limits.ts";
import { BeltError } from "../../../util/errors.ts";
import { kindOf } from "../../../util/fs/file-contents.ts";
import { readTextIfThere } from "../../../util/fs/files.ts";
import { parseRange } from "../../../util/ranges/ranges.ts";
import { BoundedBytes } from "../../../util/text/bounded-bytes.ts";
import { decodeText, isAscii, legacyText } from "../../../util/text/decode.ts";
import type { Call, CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { printText, say } from "../../output.ts";

/** Prints a cluster file for existing hosts. */
export const init: CliCommand = {
  usage: "[host...]",
  details:
    "Name the hosts as you would for ssh, optionally with a machine name, a user and a port: mg1=ops@203.0.113.11:2222. You can also name a file or pipe it in (Terraform's outputs as JSON, an Ansible inventory, a launchpad or k0sctl file, a table, or a list), or name the folder of docker-machine's store.\n\nbelt takes the roles from the hosts' names. If the names say nothing, the first host is the manager, or the first three if there are five or more; --managers chooses others. The command connects to nothing, and writes only to standard output.",
  options: [
    { flags: "--name <name>", summary: "The cluster's name (default: the working folder's name)" },
    {
      flags: "--managers <hosts>",
      summary: "The managers, by name, or how many of the first hosts: 'box[1:3]' or 3",
    },
    { flags: "--jump <host>", summary: "Jump host for all of them, as for ssh -J" },
  ],
  examples: [
    ["belt init mg1=ops@203.0.113.11 box2 box3 > cluster.yml", "Three hosts, mg1 as the manager"],
    ["belt init 'box[1:5]' --managers 3 > cluster.yml", "Five hosts, the first three as managers"],
    ["terraform output -json | belt init --name shop > cluster.yml", "The hosts that Terraform created"],
    ["belt init inventory.ini > cluster.yml", "The hosts in Ansible's inventory"],
    ["belt init ~/.docker/machine > cluster.yml", "The machines that docker-machine created"],
  ],
  json: "none",
  run: async (call, context) => {
    const machineStore = await storeIn(call.args, context);
    const saved = machineStore === undefined ? await inputOf(call.args, context) : undefined;
    const decode = ({ bytes, file = "standard input" }: Saved): string => decodeText(bytes, file);
    const input = saved && { text: legacyText(saved.bytes) ?? decode(saved), ...(saved.file && { file: saved.file }) };
    const { text, understood } = await context.library.hostsFile({
      name: call.text("--name") ?? nameFrom(context.io.cwd),
      hosts: (input ?? machineStore) === undefined ? call.args : [],
      input,
      machineStore,
      managers: managersOf(call),
      jump: call.text("--jump"),
    });
    // A legacy encoding does no harm in notes that are not used. Anywhere else, this refuses it.
    if (saved && !isAscii(text)) decode(saved);
    printText(context, text);
    for (const line of understood) say(context, line);
  },
};

/** A valid cluster name, made from a folder's name. */
export function nameFrom(folder: string): string {
  const name = path
    .basename(folder)
    .toLowerCase()
    .replace(/[^a-z0-9-]+/g, "-")
    .replace(/^-+|-+$/g, "");
  return name.slice(0, 63) || "cluster";
}

function managersOf(call: Call): HostsFrom["managers"] {
  const text = call.text("--managers");
  if (text === undefined) return undefined;
  if (/^[1-9]\d?$/.test(text)) return Number(text);
  if (/[a-z]/.test(text)) return parseRange(text);
  throw new BeltError("usage.invalid", `--managers takes names of hosts or a number from 1 to 99, not "${text}"`, {
    hint: "An odd number survives the most failures: --managers 3",
  });
}

/** The folder that the only argument names. A plain word is a host, unless a folder of that name has machines. */
async function storeIn([arg = "", ...others]: readonly string[], { io }: CliContext): Promise<string | undefined> {
  if (others.length > 0 || arg === "") return undefined;
  const folder = path.resolve(io.cwd, arg, /\/|^\.|^machines$/.test(arg) ? "" : "machines");
  return (await kindOf(folder).catch(() => undefined)) === "folder" ? arg : undefined;
}

/** A document as it was saved, and its file unless it was piped in. */
interface Saved {
  readonly bytes: Buffer;
  readonly file?: string;
}

/** The document with the hosts, from standard input or a file; `undefined` if the arguments are the hosts. */
async function inputOf(args: readonly string[], context: CliContext): Promise<Saved | undefined> {
  const [arg = "-", ...others] = args;
  if (others.length > 0) {
    const file = args.find(isFileName);
    if (file === undefined) return undefined;
    throw new BeltError("usage.invalid", `${file} is a file, and init takes either one file or a list of hosts`, {
      hint: "Name one file by itself, or only hosts.",
    });
  }
  if (arg === "-") return { bytes: await readInput(context) };
  const file = path.resolve(context.io.cwd, arg);
  if (!isFileName(arg) && (await kindOf(file)) !== "file") return undefined;
  const text = await readTextIfThere(file, mostBytes, (bytes) => bytes.toString("latin1"));
  if (text !== undefined) return { bytes: Buffer.from(text, "latin1"), file: arg };
  throw new BeltError("usage.invalid", `the file ${arg} does not exist`, {
    reason: "missing-file",
    hint: "Name a file with hosts, or the hosts themselves: belt init mg1=ops@203.0.113.11",
  });
}

/** Whether an argument can only be a file: it has a folder, or an ending that no domain has. */
function isFileName(arg: string): boolean {
  return /^[^:]*\/.|\.(?:json|ya?ml|ini|csv|tsv|txt)$/i.test(arg);
}

async function readInput({ io }: CliContext): Promise<Buffer> {
  if (io.terminal.stdin)
    throw new BeltError("usage.invalid", "init needs at least one host", {
      hint: "Name them, or pipe them in: terraform output -json | belt init",
    });
  const bytes = new BoundedBytes(mostBytes);
  for await (const chunk of io.stdin) if (!bytes.push(Buffer.from(chunk))) throw tooLarge("standard input");
  return bytes.toBuffer();
}
