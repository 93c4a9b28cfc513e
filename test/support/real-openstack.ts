import { randomBytes } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { connect, type OpenStackApi } from "./clouds/openstack/client.ts";

const { env } = process;

/** What the tests use of a cloud, by its names. */
export interface Offer {
  readonly image: string;
  readonly flavor: string;
  /** With a disk at least as large as that of `flavor`. */
  readonly largerFlavor: string;
  /** With a disk of 0. Tests that need it are skipped where there is none, as are those of the next. */
  readonly disklessFlavor: string;
  /** One that no host has room for. */
  readonly impossibleFlavor: string;
  readonly externalNetwork: string;
}

/** The names in the fake, which are the defaults for a real cloud too. */
export const usualOffer: Offer = {
  image: "debian-13",
  flavor: "m1.small",
  largerFlavor: "m1.medium",
  disklessFlavor: "diskless",
  impossibleFlavor: "too-large",
  externalNetwork: "public",
};

/** The names in the real cloud. */
export const realOffer: Offer = {
  image: env["BELT_TEST_OPENSTACK_IMAGE"] ?? usualOffer.image,
  flavor: env["BELT_TEST_OPENSTACK_FLAVOR"] ?? usualOffer.flavor,
  largerFlavor: env["BELT_TEST_OPENSTACK_LARGER_FLAVOR"] ?? usualOffer.largerFlavor,
  disklessFlavor: env["BELT_TEST_OPENSTACK_DISKLESS_FLAVOR"] ?? usualOffer.disklessFlavor,
  impossibleFlavor: env["BELT_TEST_OPENSTACK_IMPOSSIBLE_FLAVOR"] ?? usualOffer.impossibleFlavor,
  externalNetwork: env["BELT_TEST_OPENSTACK_NETWORK"] ?? usualOffer.externalNetwork,
};

/** Why tests cannot use a real OpenStack, as the note of their skip; `undefined` if they can. */
export function reasonAgainstRealOpenStack(variables: NodeJS.ProcessEnv = env): string | undefined {
  const url = URL.parse(variables["OS_AUTH_URL"] ?? "");
  if (!url)
    return (
      "needs an OpenStack, such as DevStack or a project in any cloud: source its openrc file, which sets OS_AUTH_URL and the login. " +
      "It must have Nova (microversion 2.67), Neutron with routers and floating addresses, Glance and Cinder. " +
      "BELT_TEST_OPENSTACK_IMAGE, _FLAVOR, _LARGER_FLAVOR and _NETWORK name an image, two flavors and the external network, " +
      "unless they are debian-13, m1.small, m1.medium and public"
    );
  const isLoopback = /^(localhost|127(\.\d+){3}|\[::1\])$/.test(url.hostname);
  if (isLoopback || variables["BELT_TEST_OPENSTACK"] === "yes") return undefined;
  return `makes servers at ${url.host}, which may be billed: set BELT_TEST_OPENSTACK=yes to allow that`;
}

/** Logs in to the cloud of the OS_* variables. @throws Error if tests may not use it. */
export async function openRealOpenStack(): Promise<OpenStackApi> {
  const reason = reasonAgainstRealOpenStack();
  if (reason) throw new Error(`this test ${reason}`);
  return await connect(env, () => setTimeout(400));
}

/** An application credential that lasts until it is disposed. */
export async function temporaryCredential(api: OpenStackApi) {
  const path = `/users/${api.token.user.id}/application_credentials`;
  const body = { application_credential: { name: `belt-test-${randomBytes(4).toString("hex")}` } };
  const { id, name, secret } = (await api.must("identity", "POST", path, body)).application_credential;
  return { id, name, secret, [Symbol.asyncDispose]: () => api.must("identity", "DELETE", `${path}/${id}`) };
}
