import { nothingLeft } from "../support/clouds/openstack/fake-openstack.ts";
import { openProgramRig } from "../support/clouds/openstack/program-rig.ts";
import { always, testUpFaults, wrong } from "../support/clouds/up-fault.ts";

const orders = "POST /compute/v2.1/servers";
const text = `groups:\n  hosts: { role: bare, machines: "node[1:3]", size: m1.small, zones: [az1, az2, az3] }\n`;

/** A case in which these members of the project differ until the command is run again. */
function whileProject(change, exitCode) {
  let usual = {};
  return {
    before: ({ cloud: { project } }) => {
      usual = Object.fromEntries(Object.keys(change).map((key) => [key, project[key]]));
      Object.assign(project, change);
    },
    passes: ({ cloud }) => Object.assign(cloud.project, usual),
    exitCode,
  };
}

// Each order follows its port, so any of them may be the first.
const orderOfNode1 = ({ operation, body }) => operation === orders && body.server.name === "shop-node1";
const serverError = { status: 500, body: { computeFault: { code: 500, message: "Unexpected API Error." } } };
const tooMany = { status: 429, headers: { "retry-after": "7" }, body: { error: { message: "Too many requests" } } };
const quota = { forbidden: { code: 403, message: "Quota exceeded for cores: Requested 1, but already used 20 of 20" } };

testUpFaults("OpenStack", {
  folder: "openstack",
  nothingLeft,
  orders,
  lists: "GET /compute/v2.1/servers/detail",
  open: (options) => openProgramRig({ text, ...options }),
  machinesIn: ({ cloud }) => cloud.left().servers.map((name) => name.replace("shop-", "")),
  serverError,
  nowhere: ["OS_AUTH_URL", "http://127.0.0.1:2"],
  cases: {
    "one-server-error": { faults: [{ on: orderOfNode1, effect: { kind: "reply", reply: serverError } }], exitCode: 0 },
    "throttled-once": { faults: [{ on: orders, effect: { kind: "reply", reply: tooMany } }], exitCode: 0 },
    quota: { options: { quotas: { instances: 2, floatingip: 1 } }, passes: noLimits, exitCode: 5 },
    "quota-taken-meanwhile": {
      faults: [{ on: orders, times: always, effect: { kind: "reply", reply: { status: 403, body: quota } } }],
      exitCode: 5,
    },
    "zone-without-room": whileProject({ hasRoom: (_, zone) => zone !== "az2" }, 0),
    "no-room": whileProject({ hasRoom: () => false }, 5),
    "old-nova": whileProject({ newest: { compute: 53, volume: 42 } }, 5),
    reader: whileProject({ roles: ["reader"] }, 5),
    "password-refused": { ...wrong("OS_PASSWORD", "mistyped"), exitCode: 5 },
  },
});

function noLimits({ cloud }) {
  Object.assign(cloud.project.quotas, { instances: -1, floatingip: -1 });
}
