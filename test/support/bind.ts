import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import path from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { dns } from "../../src/providers/dns/rfc2136/index.ts";
import { temporaryFolder } from "./temporary.ts";

/** Debian's BIND on loopback, as the primary server of one zone. It asks no other server. */
export interface Bind extends AsyncDisposable {
  readonly zone: string;
  /** For TCP and UDP, at 127.0.0.1. */
  readonly port: number;
  /** `dns.options` of a cluster file. The key `reader` has the same secret, and may do nothing. `belt` may not write `closed` and below. */
  readonly options: { readonly server: string; readonly port: number; readonly keyName: string };
  /** What belt needs in its environment. */
  readonly env: { readonly BELT_TSIG_SECRET: string };
  /** What `dig` gets for a name of the zone (`www`, `@`), sorted. */
  dig(name: string, type?: string): Promise<readonly string[]>;
  /** Adds a record as somebody else would, with `nsupdate`. `data` is as in a zone file. */
  plant(record: { readonly name: string; readonly type: string; readonly data: string }): Promise<void>;
}

const named = "/usr/sbin/named";
const run = promisify(execFile);

/** Starts a server whose zone has the permissions that `belt policy rfc2136` prints, and these further lines. It also serves `children` as zones, without a delegation. */
export async function startBind(
  zone = "example.test",
  lines: readonly string[] = [],
  children: readonly string[] = [],
): Promise<Bind> {
  if (!existsSync(named) || !existsSync("/usr/bin/dig"))
    throw new Error("This test needs BIND and dig: apt-get install bind9 bind9-dnsutils");
  const folder = await temporaryFolder();
  const file = (name: string): string => path.join(folder.path, name);
  const port = await freePort();
  const secret = randomBytes(32).toString("base64");
  const key = (name: string): string => `key ${name} { algorithm hmac-sha256; secret "${secret}"; };\n`;
  const policy = (dns.policy ?? "")
    .replace(/file ".*"/, 'file "zone"')
    .replace("example.com", zone)
    .replace(
      "update-policy {",
      "update-policy { grant stranger zonesub ANY; deny belt subdomain closed.example.test ANY;",
    );
  const start = ["$TTL 300", "@ SOA ns.invalid. admin.invalid. 1 3600 600 86400 5", "@ NS ns.invalid."];
  await writeFile(file("zone"), [...start, ...lines, ""].join("\n"));
  await writeFile(file("child"), [...start, ""].join("\n"));
  await writeFile(file("stranger.key"), key("stranger"), { mode: 0o600 });
  await writeFile(
    file("named.conf"),
    `options {
      directory "${folder.path}"; pid-file none; session-keyfile none;
      listen-on port ${port} { 127.0.0.1; }; listen-on-v6 { none; };
      recursion no; dnssec-validation no; notify no;
    };
    controls { };
    ${children.map((name) => `zone "${name}.${zone}" { type primary; file "child"; };`).join("")}
    ${["belt", "reader", "stranger"].map(key).join("")}${policy}`,
    { mode: 0o600 },
  );
  const server = spawn(named, ["-g", "-n", "1", "-c", file("named.conf")], { stdio: ["ignore", "ignore", "pipe"] });
  const ended = once(server, "close");
  await new Promise<void>((resolve, reject) => {
    const log: string[] = [];
    createInterface(server.stderr).on("line", (line) => (line.endsWith(" running") ? resolve() : log.push(line)));
    ended.then(() => reject(new Error(`BIND ended:\n${log.slice(-10).join("\n")}`)), reject);
  });
  const full = (name: string): string => (name === "@" ? `${zone}.` : `${name}.${zone}.`);
  return {
    zone,
    port,
    options: { server: "127.0.0.1", port, keyName: "belt" },
    env: { BELT_TSIG_SECRET: secret },
    dig: async (name, type = "A") => {
      const { stdout } = await run("dig", ["@127.0.0.1", "-p", `${port}`, "+short", full(name), type]);
      return (stdout.match(/.+/g) ?? []).toSorted();
    },
    plant: async ({ name, type, data }) => {
      const running = run("nsupdate", ["-k", file("stranger.key")]);
      running.child.stdin?.end(`server 127.0.0.1 ${port}\nzone ${zone}\nadd ${full(name)} 60 ${type} ${data}\nsend\n`);
      await running;
    },
    [Symbol.asyncDispose]: async () => {
      server.kill("SIGKILL");
      await ended;
      await folder[Symbol.asyncDispose]();
    },
  };
}

async function freePort(): Promise<number> {
  await using server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}
