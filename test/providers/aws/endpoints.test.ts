import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { providerContext } from "../../../src/conformance/index.ts";
import { aws } from "../../../src/providers/aws/index.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { signal } from "../../support/cloud-requests.ts";
import { goodKeys, startAws } from "../../support/clouds/aws/fake-aws.ts";
import { temporaryFolder } from "../../support/temporary.ts";

afterEach(() => {
  vi.unstubAllEnvs();
});

const nowhere = "http://127.0.0.1:2";
const profile = (more: string) => `[profile lab]\nregion = us-east-1\n${more}\n`;

test.each<readonly [string, (url: string) => { readonly env?: Record<string, string>; readonly config?: string }]>([
  ["AWS_ENDPOINT_URL", (url) => ({ env: { AWS_ENDPOINT_URL: url } })],
  ["AWS_ENDPOINT_URL_EC2 before it", (url) => ({ env: { AWS_ENDPOINT_URL: nowhere, AWS_ENDPOINT_URL_EC2: url } })],
  ["the profile", (url) => ({ config: profile(`endpoint_url = ${url}`) })],
  [
    "the profile's services",
    (url) => ({ config: `${profile("services = local")}[services local]\nec2 =\n  endpoint_url = ${url}\n` }),
  ],
])("all calls go where other AWS tools send them: %s", async (_, settings) => {
  await using fake = await startAws({ clock: systemClock });
  await using folder = await temporaryFolder();
  const { env = {}, config = profile("") } = settings(fake.url);
  const files = { AWS_CONFIG_FILE: path.join(folder.path, "config"), AWS_SHARED_CREDENTIALS_FILE: "/dev/null" };
  await writeFile(files.AWS_CONFIG_FILE, config);
  const keys = { AWS_ACCESS_KEY_ID: goodKeys.id, AWS_SECRET_ACCESS_KEY: goodKeys.secret };
  const all = { ...files, ...keys, ...env, AWS_REGION: "us-east-1" };
  for (const [name, value] of Object.entries({ ...all, AWS_PROFILE: "lab" })) vi.stubEnv(name, value);
  await using provider = await aws.open(providerContext({ env: all }));
  expect(await provider.list("c1", signal)).toEqual([]);
  expect(fake.ledger.calls("DescribeInstances")).toHaveLength(1);
});
