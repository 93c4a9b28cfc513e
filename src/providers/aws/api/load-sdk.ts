import { z } from "zod";
import { BeltError } from "../../../util/errors.ts";
import { agentProxy } from "../../../util/net/own-proxy.ts";
import { isPrivateWay } from "../../cloud/endpoint.ts";
import type { ProviderContext } from "../../provider.ts";
import type { Ec2 } from "./sdk-errors.ts";
import { ForeignReply } from "./sdk-errors.ts";

/** Where the SDK finds credentials, region and endpoint. */
export interface SdkSettings {
  /** From the cluster file; otherwise the SDK looks itself. */
  readonly region: string | undefined;
  readonly profile: string | undefined;
  readonly endpoint: string | undefined;
  readonly env: ProviderContext["env"];
}

/**
 * Creates the SDK's client. The SDK does not retry, because our client does, and never for capacity. Without settings, the SDK
 * looks as usual: environment, profiles, SSO, and the roles of the host that it runs on.
 */
export async function loadSdk({ region, profile, endpoint, env }: SdkSettings): Promise<Ec2> {
  const { EC2 } = await import("@aws-sdk/client-ec2");
  const chosenRegion = region ?? nonEmpty(env["AWS_REGION"]) ?? nonEmpty(env["AWS_DEFAULT_REGION"]);
  const credentials = profile === undefined ? keysIn(env) : undefined;
  const ec2 = new EC2({
    maxAttempts: 1,
    requestHandler: { httpsAgent: { proxyEnv: agentProxy(env) } },
    ...(chosenRegion === undefined ? {} : { region: chosenRegion }),
    ...(profile === undefined ? {} : { profile }),
    ...(endpoint === undefined ? {} : { endpoint }),
    ...(credentials === undefined ? {} : { credentials }),
  });
  refuseForeignReplies(ec2);
  refuseReadableWays(ec2);
  return ec2;
}

/** The SDK also takes an endpoint from the user's profile (`endpoint_url`), without checking it. */
function refuseReadableWays({ middlewareStack }: Ec2): void {
  middlewareStack.add(
    (next) => async (args) => {
      const { protocol, hostname } = target.parse(args.request);
      if (isPrivateWay({ protocol, hostname })) return await next(args);
      throw new BeltError(
        "usage.invalid",
        `endpoint_url in the AWS configuration points to ${hostname} without https`,
        {
          hint: "Use https://, or remove it from ~/.aws/config.",
        },
      );
    },
    { step: "build", name: "beltkitReadableWays" },
  );
}

const target = z.object({ protocol: z.string(), hostname: z.string() });

/**
 * The SDK reads any page as an empty reply, so a proxy's sign-in page would look like a cluster without machines. EC2 replies in
 * XML, and says so in the content type.
 */
function refuseForeignReplies({ middlewareStack }: Ec2): void {
  middlewareStack.add(
    (next) => async (args) => {
      const result = await next(args);
      const { data } = okReply.safeParse(result);
      if (data && !/xml/i.test(data.response.headers["content-type"] ?? ""))
        throw new ForeignReply(`it is not XML from EC2 (status ${data.response.statusCode})`);
      return result;
    },
    { step: "deserialize", priority: "low", name: "beltkitForeignReplies" },
  );
}

const okReply = z.object({
  response: z.object({ statusCode: z.int().max(299), headers: z.record(z.string(), z.string()) }),
});

/** The keys from the environment, unless it names a profile, which takes precedence, as always with the SDK. */
function keysIn(env: ProviderContext["env"]) {
  const [id, secret, token] = [env["AWS_ACCESS_KEY_ID"], env["AWS_SECRET_ACCESS_KEY"], env["AWS_SESSION_TOKEN"]].map(
    nonEmpty,
  );
  if (id === undefined || secret === undefined || nonEmpty(env["AWS_PROFILE"]) !== undefined) return undefined;
  return { accessKeyId: id, secretAccessKey: secret, ...(token === undefined ? {} : { sessionToken: token }) };
}

function nonEmpty(value: string | undefined): string | undefined {
  const text = value?.trim() ?? "";
  return text === "" ? undefined : text;
}
