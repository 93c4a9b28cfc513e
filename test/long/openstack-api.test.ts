import { describeOpenStackApi } from "../contract/openstack-api.ts";
import {
  openRealOpenStack,
  realOffer,
  reasonAgainstRealOpenStack,
  temporaryCredential,
} from "../support/real-openstack.ts";

describeOpenStackApi(async () => {
  const api = await openRealOpenStack();
  return { api, offer: realOffer, credential: () => temporaryCredential(api), [Symbol.asyncDispose]: async () => {} };
}, reasonAgainstRealOpenStack());
