import { afterEach, beforeEach, vi } from "vitest";
import { nothingLeft } from "../support/clouds/aws/instance-rig.ts";
import { openProgramRig, type ProgramRig, type ProgramRigOptions } from "../support/clouds/aws/program-rig.ts";
import { refusalReply } from "../support/clouds/aws/refusal.ts";
import type { Fault } from "../support/clouds/faults.ts";
import { always, removeFirst, testUpFaults, type UpFault, wrong } from "../support/clouds/up-fault.ts";

const text = `groups:\n  hosts: { role: bare, machines: "node[1:3]", zones: [a, b, c] }\n`;

beforeEach(() => {
  // The SDK's own search must find nothing of this host's.
  for (const name of ["AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"]) vi.stubEnv(name, "/nonexistent");
  for (const name of ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_PROFILE", "AWS_REGION"])
    vi.stubEnv(name, undefined);
  vi.stubEnv("AWS_EC2_METADATA_DISABLED", "true");
});
afterEach(() => {
  vi.unstubAllEnvs();
});
const refusal = (status: number, code: string, message: string, times = always, on = "RunInstances"): Fault => ({
  on,
  times,
  effect: { kind: "reply", reply: refusalReply(status, code, message) },
});
const roomAgain = ({ cloud }: ProgramRig): void => cloud.decideRoom(() => always);

const cases: Readonly<Record<string, UpFault<ProgramRig, ProgramRigOptions>>> = {
  "throttled-once": { faults: [refusal(503, "RequestLimitExceeded", "Request limit exceeded.", 1)], exitCode: 0 },
  throttled: { faults: [refusal(503, "RequestLimitExceeded", "Request limit exceeded.")], exitCode: 5 },
  "zone-without-room": {
    before: ({ cloud }) => cloud.decideRoom((zone) => (zone.endsWith("b") ? 0 : always)),
    passes: roomAgain,
    exitCode: 0,
  },
  "no-room": { before: ({ cloud }) => cloud.decideRoom(() => 0), passes: roomAgain, exitCode: 5 },
  quota: {
    faults: [refusal(400, "VcpuLimitExceeded", "You have requested more vCPU capacity than your limit allows.")],
    exitCode: 5,
  },
  "vpc-quota": {
    faults: [refusal(400, "VpcLimitExceeded", "The maximum number of VPCs has been reached.", always, "CreateVpc")],
    exitCode: 5,
  },
  "stuck-creation": {
    before: ({ cloud }) => cloud.decideFate(({ zone }) => (zone.endsWith("b") ? "stuck" : "well")),
    passes: removeFirst,
    exitCode: 3,
  },
  "failed-creation": {
    before: ({ cloud }) => cloud.decideFate(({ zone }) => (zone.endsWith("b") ? "fails" : "well")),
    passes: removeFirst,
    exitCode: 3,
  },
  "credentials-refused": { ...wrong("AWS_ACCESS_KEY_ID", "AKIAMISTYPED"), exitCode: 5 },
};

testUpFaults("EC2", {
  folder: "aws",
  nothingLeft,
  cases,
  orders: "RunInstances",
  lists: "DescribeInstances",
  open: (options) => openProgramRig({ text, ...options }),
  machinesIn: ({ cloud }) => cloud.left().instances,
  serverError: refusalReply(500, "InternalError", "An internal error has occurred."),
  nowhere: ["AWS_ENDPOINT_URL_EC2", "http://127.0.0.1:2"],
});
