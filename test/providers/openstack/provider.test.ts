import { afterAll, beforeAll } from "vitest";
import { testProvider } from "../../contract/provider.ts";
import { existingParts, givenByOpenStack } from "../../support/clouds/given-firewall.ts";
import { connect, type OpenStackApi } from "../../support/clouds/openstack/client.ts";
import { type FakeOpenStack, startOpenStack } from "../../support/clouds/openstack/fake-openstack.ts";
import { account } from "../../support/clouds/openstack/keystone.ts";
import { openStackSubject } from "../../support/clouds/openstack/subject.ts";
import { orderIn } from "../../support/clouds/tell-calls.ts";
import { openOpenStackOn } from "../../support/openstack.ts";
import { quickClock } from "../../support/quick-clock.ts";
import { usualOffer } from "../../support/real-openstack.ts";

/** The suite waits in real time: here a minute of the cloud takes a second and a half. */
const clock = quickClock(40);

let fake: FakeOpenStack;
let api: OpenStackApi;
beforeAll(async () => {
  fake = await startOpenStack({ clock, pageSize: 2, timings: { spawnMs: 2000, actionMs: 2000, deletedMs: 2000 } });
  fake.project.tokenLifeMs = 1e9;
  api = await connect(fake.env, async () => {});
});
afterAll(async () => {
  await fake[Symbol.asyncDispose]();
});

const subject = openStackSubject(
  usualOffer,
  () => account.region,
  () => api,
);
const lose = (on) => () => fake.faults.add({ on, effect: { kind: "lose-reply" } });

testProvider(
  {
    ...subject,
    patience: { pollMs: 50 },
    open: () => openOpenStackOn(fake, clock),
    existing: existingParts(() => givenByOpenStack(fake)),
    changes: () => orderIn(fake.ledger).length,
    loseNextReply: lose("POST /compute/v2.1/servers"),
    disks: {
      ...subject.disks,
      loseNextReply: lose(({ method, path }) => method === "POST" && path.endsWith("/volumes")),
      elsewhere: (request) => ({ ...request, options: { ...request.options, zones: ["az3"] } }),
    },
  },
  ["balancer", "prices"],
);
