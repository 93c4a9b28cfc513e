import { describeAwsApi } from "../contract/aws/index.ts";
import { besideMoto } from "../support/clouds/aws/beside-moto.ts";
import { ubuntu } from "../support/clouds/aws/moto.ts";

// No front stands between here: the contract sees the faults that it works around.
await besideMoto(import.meta.filename, (moto) =>
  describeAwsApi(async () => {
    await moto.reset();
    return {
      ...moto,
      kind: "moto",
      imageId: ubuntu.ami_id,
      settle: async () => {}, // all takes effect at once
      [Symbol.asyncDispose]: async () => {},
    };
  }),
);
