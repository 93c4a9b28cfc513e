import { nothingLeft } from "../support/clouds/azure/machine-rig.ts";
import { openProgramRig, type ProgramRig, type ProgramRigOptions } from "../support/clouds/azure/program-rig.ts";
import type { Fault } from "../support/clouds/faults.ts";
import { always, removeFirst, testUpFaults, type UpFault, wrong } from "../support/clouds/up-fault.ts";

const text = `groups:\n  hosts: { role: bare, machines: "node[1:3]", zones: ["1", "2", "3"] }\n`;

const orders: Fault["on"] = ({ operation }) => /^PUT .*virtualMachines/.test(operation);
const lists: Fault["on"] = ({ operation }) => /^GET .*virtualMachines$/.test(operation);
const replyWith = (status: number, code: string, message: string) => ({ status, body: { error: { code, message } } });
const refusal = (status: number, code: string, message: string, times = always): Fault => ({
  on: orders,
  times,
  effect: { kind: "reply", reply: replyWith(status, code, message) },
});
const busy = "The server rejected the request because too many requests have been received for this subscription.";
const quota =
  "Operation could not be completed as it results in exceeding approved Total Regional Cores quota. Current Limit: 4, Current Usage: 4, Additional Required: 2";

const cases: Readonly<Record<string, UpFault<ProgramRig, ProgramRigOptions>>> = {
  "throttled-once": { faults: [refusal(429, "OperationNotAllowed", busy, 1)], exitCode: 0 },
  throttled: { faults: [refusal(429, "OperationNotAllowed", busy)], exitCode: 5 },
  quota: { faults: [refusal(409, "OperationNotAllowed", quota)], exitCode: 5 },
  "zone-without-room": {
    before: ({ cloud }) => cloud.decideFate(({ zone }) => (zone === "2" ? "no-room" : "well")),
    passes: ({ cloud }) => cloud.decideFate(() => "well"),
    exitCode: 0,
  },
  "no-room": {
    before: ({ cloud }) => cloud.decideFate(({ name }) => (name === "node2" ? "no-room" : "well")),
    passes: removeFirst,
    exitCode: 3,
  },
  "stuck-creation": {
    before: ({ cloud }) => cloud.decideFate(({ name }) => (name === "node2" ? "stuck" : "well")),
    passes: removeFirst,
    exitCode: 3,
  },
  "policy-forbids": {
    faults: [refusal(403, "RequestDisallowedByPolicy", "Resource 'node1' was disallowed by policy 'only-europe'.")],
    exitCode: 5,
  },
  "credentials-refused": { ...wrong("AZURE_CLIENT_SECRET", "mistyped"), exitCode: 5 },
};

testUpFaults("Azure", {
  folder: "azure",
  nothingLeft,
  cases,
  orders,
  lists,
  open: (options) => openProgramRig({ text, ...options }),
  machinesIn: ({ cloud }) => cloud.left().machines,
  serverError: replyWith(500, "InternalExecutionError", "An internal execution error occurred."),
  nowhere: ["BELT_AZURE_ENDPOINT", "https://127.0.0.1:2"],
});
