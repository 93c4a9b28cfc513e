import { describeAwsApi } from "../../contract/aws/index.ts";
import { FakeClock } from "../../support/clock.ts";
import { clientsOf } from "../../support/clouds/aws/clients.ts";
import { startAws } from "../../support/clouds/aws/fake-aws.ts";
import { addZone } from "../../support/clouds/aws/route53.ts";

describeAwsApi(async () => {
  const clock = new FakeClock();
  const fake = await startAws({ clock });
  return {
    kind: "fake",
    ...clientsOf(fake.url),
    imageId: "ami-0a24040000000001",
    addZone: async (name, isPrivate) => addZone(fake.account, name, isPrivate).id,
    settle: async () => {
      await fake.settled();
      await clock.advance(10 * 60_000);
    },
    [Symbol.asyncDispose]: async () => await fake[Symbol.asyncDispose](),
  };
});
