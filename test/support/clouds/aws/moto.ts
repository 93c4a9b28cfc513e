import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { networkInterfaces } from "node:os";
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { temporaryFolder } from "../../temporary.ts";
import { type Clients, clientsOf, region } from "./clients.ts";

/** moto, an emulator of AWS that this project did not write, with clients that reach it directly. */
export interface Moto extends Clients, AsyncDisposable {
  /** The endpoint of all services. */
  readonly url: string;
  /** Makes the account a new one. */
  reset(): Promise<void>;
  /** Adds a hosted zone, and resolves with its id. */
  addZone(name: string, isPrivate?: boolean): Promise<string>;
}

/** moto has no image of this release. */
export const ubuntu = {
  ami_id: "ami-0000000000000ab24",
  name: "ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20260101",
  owner_id: "099720109477",
  architecture: "x86_64",
  state: "available",
  root_device_name: "/dev/sda1",
  public: true,
};

/** The namespace is this process's own, so the port is free. */
const port = 5001;

/** Starts moto. It gives instances real public addresses, so this refuses to run where there is any network but loopback. */
export async function startMoto(program: string): Promise<Moto> {
  if (Object.keys(networkInterfaces()).join() !== "lo")
    throw new Error("moto runs only in a network namespace of its own");
  const folder = await temporaryFolder();
  const env = { PATH: process.env["PATH"], MOTO_AMIS_PATH: path.join(folder.path, "images.json") };
  await writeFile(env.MOTO_AMIS_PATH, JSON.stringify([ubuntu]));
  const moto = spawn(program, ["-H", "127.0.0.1", "-p", String(port)], { env, stdio: ["ignore", "ignore", "inherit"] });
  const ended = once(moto, "exit");
  const url = `http://127.0.0.1:${port}`;
  while (!(await fetch(`${url}/moto-api/`).catch(() => undefined))) {
    if (moto.exitCode !== null) throw new Error(`moto ended with ${moto.exitCode}`);
    await delay(200);
  }
  const clients = clientsOf(url);
  return {
    ...clients,
    url,
    reset: async () => {
      const reply = await fetch(`${url}/moto-api/reset`, { method: "POST" });
      const text = await reply.text();
      if (!reply.ok) throw new Error(`moto kept its account: ${text}`);
    },
    addZone: (name, isPrivate = false) => addZone(clients, name, isPrivate),
    [Symbol.asyncDispose]: async () => {
      moto.kill();
      await ended;
      await folder[Symbol.asyncDispose]();
    },
  };
}

async function addZone({ route53 }: Clients, Name: string, isPrivate: boolean): Promise<string> {
  const inside = {
    VPC: { VPCId: "vpc-0123456789abcdef0", VPCRegion: region },
    HostedZoneConfig: { PrivateZone: true, Comment: "inside" },
  } as const;
  const input = { Name, CallerReference: crypto.randomUUID(), ...(isPrivate ? inside : {}) };
  return (await route53.createHostedZone(input)).HostedZone?.Id?.replace("/hostedzone/", "") ?? "";
}
