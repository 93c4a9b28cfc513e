import { expect } from "vitest";
import { describeOpenStackApi } from "../../contract/openstack-api.ts";
import { FakeClock } from "../../support/clock.ts";
import { connect } from "../../support/clouds/openstack/client.ts";
import { nothingLeft, startOpenStack } from "../../support/clouds/openstack/fake-openstack.ts";
import { account } from "../../support/clouds/openstack/keystone.ts";
import { usualOffer } from "../../support/real-openstack.ts";

describeOpenStackApi(async () => {
  const clock = new FakeClock();
  const fake = await startOpenStack({ clock, pageSize: 4, zones: ["nova"], hostsPerZone: 1 });
  return {
    api: await connect(fake.env, () => clock.advance(4000)),
    offer: usualOffer,
    credential: async () => ({ ...account.credential, [Symbol.asyncDispose]: async () => {} }),
    [Symbol.asyncDispose]: async () => {
      await fake[Symbol.asyncDispose]();
      // On a real cloud, whatever a test leaves may be billed.
      expect(fake.left()).toEqual(nothingLeft);
    },
  };
});
