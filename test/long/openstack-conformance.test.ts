import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { providerContext } from "../../src/conformance/index.ts";
import { openstack } from "../../src/providers/openstack/index.ts";
import type { Provider } from "../../src/providers/provider.ts";
import { testProvider } from "../contract/provider.ts";
import type { OpenStackApi } from "../support/clouds/openstack/client.ts";
import { makeStranger } from "../support/clouds/openstack/stranger.ts";
import { contentOf, openStackSubject } from "../support/clouds/openstack/subject.ts";
import { tapChanges } from "../support/clouds/openstack/tap.ts";
import { openRealOpenStack, realOffer, reasonAgainstRealOpenStack } from "../support/real-openstack.ts";

const reason = reasonAgainstRealOpenStack();

if (reason) it("passes the conformance suite on a real OpenStack", ({ skip }) => skip(reason));
else
  describe("on a real OpenStack, beside a stranger's server", () => {
    const made = new AsyncDisposableStack();
    let api: OpenStackApi;
    let stranger: Awaited<ReturnType<typeof makeStranger>>;
    let before: readonly string[];
    let changes = 0;
    let losing: string | undefined;
    beforeAll(async () => {
      api = await openRealOpenStack();
      stranger = made.use(await makeStranger(api, realOffer, "contract-a"));
      before = await contentOf(api);
      made.use(
        tapChanges((call) => {
          changes += 1;
          if (losing === undefined || !call.endsWith(losing)) return;
          losing = undefined;
          throw new TypeError("fetch failed", { cause: { code: "ECONNRESET" } });
        }),
      );
    });
    afterAll(() => made.disposeAsync());

    const region = () => process.env["OS_REGION_NAME"] ?? api.token.catalog[0].endpoints[0].region;
    const subject = openStackSubject(realOffer, region, () => api);
    const lose = (end) => () => {
      losing = end;
    };
    // The suite asks for the state of the stranger's security group without waiting, so it is read with each list.
    let group = { isThere: false, isUsed: false };
    const open = async (): Promise<Provider> => {
      const provider = await openstack.open(providerContext());
      const list: Provider["list"] = async (...args) => {
        const machines = await provider.list(...args);
        group = await stranger.groupState();
        return machines;
      };
      return { ...provider, list };
    };
    testProvider(
      {
        ...subject,
        patience: { pollMs: 1000 },
        open,
        existing: { use: (request) => stranger.lendGroup(request), state: () => group },
        changes: () => changes,
        loseNextReply: lose("/servers"),
        disks: { ...subject.disks, loseNextReply: lose("/volumes") },
      },
      ["balancer", "prices"],
    );

    describe("afterwards", () => {
      it("the project holds what it held before, and the stranger's server runs", async () => {
        expect(await contentOf(api)).toEqual(before);
        expect(await stranger.state()).toEqual({ status: "ACTIVE", hasAddress: true });
      });
    });
  });
