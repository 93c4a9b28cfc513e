import { writeFile } from "node:fs/promises";
import path from "node:path";
import type { Clock } from "../../../src/util/async/clock.ts";
import { goodKeys, startAws } from "./aws/fake-aws.ts";
import { startAzure } from "./azure/fake-azure.ts";
import { goodToken, startDigitalOcean } from "./digitalocean/fake-digitalocean.ts";
import { goodToken as hetznerToken, startHetzner } from "./hetzner/fake-hetzner.ts";
import { startOpenStack } from "./openstack/fake-openstack.ts";
import { changesIn } from "./tell-calls.ts";

/** One fake of each cloud, with nothing behind its machines. */
export interface AllFakes extends AsyncDisposable {
  /** The credentials of an operator, and where the clouds are. */
  readonly env: Readonly<Record<string, string>>;
  /** The operations so far that changed something. */
  changes(): readonly string[];
}

const isNoLogin = (operation: string): boolean => !operation.includes("/oauth2/");

/** Starts them; the certificate that Azure's clients must trust is written to the folder. */
export async function startAllFakes(clock: Clock, folder: string): Promise<AllFakes> {
  await using made = new AsyncDisposableStack();
  const ocean = made.use(await startDigitalOcean({ clock }));
  const hetzner = made.use(await startHetzner({ clock }));
  const aws = made.use(await startAws({ clock }));
  const azure = made.use(await startAzure({ clock }));
  const openstack = made.use(await startOpenStack({ clock }));
  const authority = path.join(folder, "azure.pem");
  await writeFile(authority, azure.caPem);
  const opened = made.move();
  return {
    env: {
      DIGITALOCEAN_ACCESS_TOKEN: goodToken,
      BELT_DIGITALOCEAN_ENDPOINT: `${ocean.url}/v2`,
      HCLOUD_TOKEN: hetznerToken,
      HCLOUD_ENDPOINT: hetzner.url,
      AWS_ENDPOINT_URL_EC2: aws.url,
      AWS_ACCESS_KEY_ID: goodKeys.id,
      AWS_SECRET_ACCESS_KEY: goodKeys.secret,
      AWS_REGION: "us-east-1",
      ...azure.env,
      ...openstack.env,
      NODE_EXTRA_CA_CERTS: authority,
    },
    changes: () =>
      [ocean, hetzner, aws, azure, openstack].flatMap(({ ledger }) => Object.keys(changesIn(ledger))).filter(isNoLogin),
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}
