import type { Fault } from "../support/clouds/faults.ts";
import { nothingLeft, readOnlyToken } from "../support/clouds/hetzner/fake-hetzner.ts";
import { openProgramRig, type ProgramRig, type ProgramRigOptions } from "../support/clouds/hetzner/program-rig.ts";
import { always, removeFirst, testUpFaults, type UpFault, wrong } from "../support/clouds/up-fault.ts";

const orders = "POST /v1/servers";
const text = `groups:\n  hosts: { role: bare, machines: "node[1:3]", zones: [fsn1, nbg1, hel1] }\n`;

const replyWith = (status: number, code: string, message: string) => ({
  status,
  body: { error: { code, message, details: null } },
});
const refusal = (status: number, code: string, message: string, times = always): Fault => ({
  on: orders,
  times,
  effect: { kind: "reply", reply: replyWith(status, code, message) },
});
const busy = [429, "rate_limit_exceeded", "limit of requests per hour reached"] as const;
const roomAgain = ({ cloud }: ProgramRig): void => {
  cloud.project.hasRoom = () => true;
};

const cases: Readonly<Record<string, UpFault<ProgramRig, ProgramRigOptions>>> = {
  "throttled-once": { faults: [refusal(...busy, 1)], exitCode: 0 },
  throttled: { faults: [refusal(...busy)], exitCode: 5 },
  "server-limit": {
    options: { serverLimit: 2 },
    passes: ({ cloud }) => {
      cloud.project.serverLimit = 10;
    },
    exitCode: 3,
  },
  "zone-without-room": {
    before: ({ cloud }) => {
      cloud.project.hasRoom = (_type, location) => location !== "nbg1";
    },
    passes: roomAgain,
    exitCode: 0,
  },
  "no-room": {
    before: ({ cloud }) => {
      cloud.project.hasRoom = () => false;
    },
    passes: roomAgain,
    exitCode: 5,
  },
  "stuck-creation": {
    before: ({ cloud }) => cloud.decideFate((name) => (name.startsWith("node2") ? "stuck" : "well")),
    passes: async (rig) => {
      for (const server of rig.cloud.project.servers.values()) server.lockedBy = undefined; // Hetzner gives it up
      await removeFirst(rig);
    },
    exitCode: 3,
  },
  "token-refused": { ...wrong("HCLOUD_TOKEN", "mistyped"), exitCode: 5 },
  "token-that-reads": { ...wrong("HCLOUD_TOKEN", readOnlyToken), exitCode: 5 },
};

testUpFaults("Hetzner", {
  folder: "hetzner",
  nothingLeft,
  cases,
  orders,
  lists: "GET /v1/servers",
  open: (options) => openProgramRig({ text, ...options }),
  machinesIn: ({ cloud }) => cloud.left().servers.map((name) => name.replace(/-[^-]+$/, "")),
  serverError: replyWith(500, "service_error", "Service failed to process the request"),
  nowhere: ["HCLOUD_ENDPOINT", "http://127.0.0.1:2"],
});
