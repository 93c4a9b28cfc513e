import { promisify } from "node:util";
import { gzip } from "node:zlib";
import type { ClusterContext } from "../../../core/context.ts";
import { installTools } from "../../../core/hosts/packages/install-tools.ts";
import { field, mustRunScript, runScript } from "../../../core/hosts/steps/script.ts";
import { watcherFiles } from "../../../core/hosts/watcher-files.ts";
import type { Session } from "../../../core/sessions.ts";
import type { Connection } from "../../../ssh/connection.ts";
import { BeltError } from "../../../util/errors.ts";
import { kindOf, sha256Of } from "../../../util/fs/file-contents.ts";
import { readBytes } from "../../../util/fs/host-files.ts";
import { type OwnProgram, packageFiles } from "../../../util/process/own-program.ts";
import { quoteCommand } from "../../../util/process/shell.ts";

/** What a machine says of itself. */
export interface Platform {
  readonly name: string;
  /** As `uname -m` prints it. */
  readonly processor: string;
  /** The path and the version of its Node.js; empty if it has none. */
  readonly node: string;
  readonly nodeVersion: string;
}

/** How belt gets onto a machine. */
export interface Delivery {
  /** The file here that is copied: a single executable, or Node.js. */
  readonly executable?: string;
  /** The machine's own Node.js, which is used instead. */
  readonly node?: string;
  readonly hasPackage: boolean;
}

const leastNode = 26;
const wayOut = `Install Node.js ${leastNode} or newer there, or name belt's single executable for that system with --program FILE.`;
/** Node.js needs this library, which minimal systems lack. */
const atomics = { file: "libatomic.so.1", package: "libatomic1" };
const systems: Readonly<Record<string, string>> = { x86_64: "linux x64", aarch64: "linux arm64" };

/** Chooses the smallest delivery that can run on a machine. Pure. @throws BeltError `host.unfit` */
export function deliveryFor({ name, processor, node, nodeVersion }: Platform, own: OwnProgram): Delivery {
  const isRecent = Number.parseInt(nodeVersion.slice(1), 10) >= leastNode;
  if (own.form === "package" && isRecent) return { node, hasPackage: true };
  if (own.form !== "sources" && systems[processor] === own.system)
    return { executable: own.executable, hasPackage: own.form === "package" };
  const why = {
    sources: "this belt runs from source code, not from a package or an executable",
    single: `the machine is linux ${processor}, and this executable is for ${own.system}`,
    package: `the machine is linux ${processor} with ${node ? `Node.js ${nodeVersion}` : "no Node.js"}, and this host is ${own.system}`,
  };
  throw new BeltError("host.unfit", `belt cannot be copied to ${name}: ${why[own.form]}`, {
    hint: own.form === "package" ? wayOut : "Name belt's single executable for that system with --program FILE.",
  });
}

/** @throws BeltError `host.unfit` for a host without systemd. */
export async function readPlatform(connection: Connection, signal: AbortSignal): Promise<Platform> {
  const text = `
[ ! -d /run/systemd/system ] || say systemd yes
say processor "$(uname -m)"
if node=$(command -v node); then say node "$node"; say version "$("$node" --version 2>/dev/null)"; fi`;
  const fields = await mustRunScript(connection, { title: "look for Node.js", readOnly: true, text }, signal);
  const { name } = connection;
  if (field(fields, "systemd") !== "yes")
    throw new BeltError("host.unfit", `${name} does not run systemd`, { hint: "Choose another machine." });
  return {
    name,
    processor: field(fields, "processor"),
    node: field(fields, "node"),
    nodeVersion: field(fields, "version"),
  };
}

/** The program on a machine. */
export interface Delivered {
  readonly folder: string;
  /** The words that start it. */
  readonly command: readonly string[];
}

/** Copies belt to machines, beside the build that may be running there. Each archive is made once. */
export class Courier {
  readonly #context: Pick<ClusterContext, "deps" | "spec">;
  readonly #archives = new Map<string, ReturnType<typeof pack>>();

  constructor(context: Pick<ClusterContext, "deps" | "spec">) {
    this.#context = context;
  }

  /** Copies it unless it is there, and tries it. @throws BeltError `host.unfit` if it does not run. */
  async deliver(
    session: Pick<Session, "connection" | "machine">,
    delivery: Delivery,
    signal: AbortSignal,
  ): Promise<Delivered> {
    const { connection } = session;
    const key = JSON.stringify(delivery);
    const packing = this.#archives.getOrInsertComputed(key, () => pack(delivery));
    const { digest, archive } = await packing;
    const { programs } = watcherFiles(this.#context.spec.name);
    const folder = `${programs}/${digest}`;
    const command = delivery.hasPackage ? [delivery.node ?? `${folder}/node`, `${folder}/bin.js`] : [`${folder}/belt`];
    // Without a home, it leaves no cache behind.
    const trying = `HOME=/nonexistent ${quoteCommand([...command, "watch", "--help"])} >/dev/null`;
    const isThere = await runScript(connection, { title: "try belt", text: trying }, signal);
    if (isThere.code === 0) return { folder, command };
    if (delivery.executable !== undefined) await this.#provideAtomics(session, signal);
    await connection.writeFile(`${folder}.tgz`, await archive(), 0o600, signal);
    const text = `
rm -rf ${folder} ${folder}.new && mkdir ${folder}.new && tar -xzf ${folder}.tgz -C ${folder}.new &&
  rm ${folder}.tgz && sync -f ${programs} && mv ${folder}.new ${folder} && ${trying} && return
rm -rf ${folder} ${folder}.new ${folder}.tgz
rmdir ${programs} 2>/dev/null
return 1`;
    const { code, output } = await runScript(connection, { title: "unpack belt", text, deadlineMs: 300_000 }, signal);
    if (code === 0) return { folder, command };
    const said = output.split("\n").at(-1) || "no output";
    const hint = said.includes(atomics.file)
      ? `Install that library there, and run the command again. On Debian and Ubuntu: apt-get install ${atomics.package}`
      : wayOut;
    throw new BeltError("host.unfit", `belt does not run on ${connection.name}: ${said}`, { hint });
  }

  async #provideAtomics(session: Pick<Session, "connection" | "machine">, signal: AbortSignal): Promise<void> {
    if (this.#context.spec.engine.install === "never") return;
    const text = `if command -v apt-get >/dev/null && ! ldconfig -p | grep -qF ${atomics.file}; then say missing yes; fi`;
    const look = { title: "look for libatomic", readOnly: true, text };
    if (!field(await mustRunScript(session.connection, look, signal), "missing")) return;
    await installTools(this.#context, session, { title: "install libatomic", packages: [atomics.package] }, signal);
  }
}

/** @throws BeltError `usage.invalid` unless this is a file. */
export async function requireProgram(file: string): Promise<void> {
  if ((await kindOf(file)) === "file") return;
  throw new BeltError("usage.invalid", `there is no file ${file}`, {
    reason: "missing-file",
    hint: "Give --program the path of belt's single executable for Linux.",
  });
}

async function pack({ executable, hasPackage }: Delivery) {
  const files = new Map(hasPackage ? await packageFiles() : []);
  if (executable !== undefined)
    files.set(hasPackage ? "node" : "belt", (await readBytes(executable, 0, 2 ** 30)).bytes);
  const tar = tarOf(files);
  let archive: Promise<Uint8Array> | undefined;
  return { digest: sha256Of(tar).slice(0, 16), archive: () => (archive ??= promisify(gzip)(tar, { level: 1 })) };
}

/** An archive of executable files that root owns, with short names. See "ustar Interchange Format" in POSIX's pax. */
function tarOf(files: ReadonlyMap<string, Uint8Array>): Buffer {
  const entries = [...files].flatMap(([name, content]) => {
    const header = Buffer.alloc(512);
    const octal = (value: number, digits: number): string => `${value.toString(8).padStart(digits, "0")}\0`;
    header.write(name, 0, 100);
    header.write(
      `${octal(0o755, 7)}${octal(0, 7)}${octal(0, 7)}${octal(content.length, 11)}${octal(1e9, 11)}${" ".repeat(8)}0`,
      100,
    );
    header.write("ustar\u000000", 257);
    header.write(
      octal(
        header.reduce((sum, byte) => sum + byte, 0),
        6,
      ),
      148,
    );
    return [header, content, Buffer.alloc(-content.length & 511)];
  });
  return Buffer.concat([...entries, Buffer.alloc(1024)]);
}
