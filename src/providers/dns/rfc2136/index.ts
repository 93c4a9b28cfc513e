import { isIP } from "node:net";
import { z } from "zod";
import { forAll } from "../../../util/async/concurrency.ts";
import { BeltError } from "../../../util/errors.ts";
import { Secret } from "../../../util/secret.ts";
import type { DnsContext, DnsPlugin, RecordChange, Zone } from "../dns.ts";
import { fullName } from "../zone-file.ts";
import { setsIn, trialOf, updateOf } from "./records.ts";
import { ask, type Outcome, type Server, secretVariable, titleOf } from "./server.ts";
import { algorithms } from "./tsig.ts";
import { encodeRequest, types } from "./wire.ts";

const name = /^(?=.{1,253}$)([\w-]{1,63}\.)*[\w-]{1,63}\.?$/;

const options = z.strictObject({
  server: z
    .string()
    .refine((text) => isIP(text) !== 0 || name.test(text), {
      error: "must be a host name or an address, without a port",
    })
    .describe("The zone's primary server: a host name or an address."),
  port: z.int().min(1).max(65_535).default(53).describe("The server's TCP port."),
  keyName: z
    .string()
    .regex(name, { error: `must be the key's name, such as belt; its secret goes into ${secretVariable}` })
    .describe(`The name of the TSIG key. Its secret is read from ${secretVariable}.`),
  algorithm: z.enum(algorithms).default("hmac-sha256").describe("The key's algorithm."),
});

/** Any server that takes dynamic updates (RFC 2136) and gives transfers (RFC 5936) to the holder of a TSIG key. */
export const dns: DnsPlugin = {
  name: "rfc2136",
  title: "the DNS server",
  options,
  mostAddresses: 100, // BIND refuses more by default: max-records-per-type
  policy: `# For BIND. Create the key with: tsig-keygen belt
zone "example.com" {
  type primary;
  file "/var/lib/bind/example.com.zone";
  allow-transfer { key belt; };
  update-policy { grant belt zonesub A AAAA CNAME TXT; };
};
`,
  account: { what: "the DNS server", credentials: [secretVariable], settings: [] },
  zone: async (context, wish, signal) => {
    const { zone } = wish;
    const server = serverOf(context, options.parse(wish.options));
    const query = (type: number, inner: AbortSignal, name = zone): Promise<Outcome> =>
      ask(context, server, { opcode: "query", question: { name, type } }, inner);
    const isZone = async (name: string, inner: AbortSignal): Promise<boolean> => {
      const { isAuthoritative, answers } = await query(types.SOA, inner, name);
      return isAuthoritative && answers.some((one) => one.type === types.SOA && one.name === name);
    };
    const exists = await isZone(zone, signal);
    // A query is refused alike for an unknown zone and for a client that may not ask. A transfer tells them apart.
    if (!exists && (await query(types.AXFR, signal)).rcode === "NOTAUTH") return undefined;
    return {
      list: async (inner) => {
        const { rcode, answers } = await query(types.AXFR, inner);
        if (rcode !== "NOERROR") throw refusal(server, `transfer the zone ${zone}`, rcode);
        return setsIn(answers, zone);
      },
      change: (changes, inner) => update({ context, server, zone }, changes, inner),
      hasChild: isZone,
    } satisfies Zone;
  },
};

function serverOf({ env }: DnsContext, { server, port, keyName, algorithm }: z.infer<typeof options>): Server {
  const text = env[secretVariable]?.trim() ?? "";
  if (!/^[A-Za-z0-9+/]{2,}={0,2}$/.test(text))
    throw new BeltError("provider.requirements", `${secretVariable} is ${text === "" ? "not set" : "not base64"}`, {
      hint: `Take the secret of the key ${keyName} from the DNS server's configuration, without its quotes: export ${secretVariable}=…`,
    });
  const secret = new Secret(Buffer.from(text, "base64"));
  return { host: server, port, key: { name: keyName.toLowerCase().replace(/\.$/, ""), algorithm, secret } };
}

/** A message has at most 65,535 bytes; the rest is room for its signature. */
const mostBytes = 65_000;

interface Place {
  readonly context: DnsContext;
  readonly server: Server;
  readonly zone: string;
}

async function update(at: Place, changes: readonly RecordChange[], signal: AbortSignal): Promise<void> {
  const request = updateOf(changes, at.zone);
  if (encodeRequest(0, request).length <= mostBytes) {
    const { rcode } = await ask(at.context, at.server, request, signal);
    const refused = rcode === "REFUSED" ? await refusedAmong(at, changes, signal) : [];
    if (rcode !== "NOERROR") throw refusal(at.server, `update the zone ${at.zone}`, rcode, refused);
    return;
  }
  const [first, second] = changes;
  if (!second) {
    const set = first?.after ?? first?.before;
    throw new BeltError("provider.refused", `the record ${set?.name} has too many addresses for one DNS message`, {
      hint: "Point the name at a balancer, or at a smaller group.",
    });
  }
  const half = Math.ceil(changes.length / 2);
  await update(at, changes.slice(0, half), signal);
  await update(at, changes.slice(half), signal);
}

/** The server refuses a whole update, and does not say for which records. So each is tried, up to 100. */
async function refusedAmong(
  at: Place,
  changes: readonly RecordChange[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const sets = changes.flatMap(({ before, after }) => after ?? before ?? []).slice(0, 100);
  const tried = await forAll(sets, (set) => ask(at.context, at.server, trialOf(set, at.zone), signal), 8).catch(
    () => [],
  );
  return sets.flatMap(({ name, type }, index) =>
    tried[index]?.rcode === "REFUSED" ? `${fullName(name, at.zone)} ${type}` : [],
  );
}

function refusal(server: Server, doing: string, rcode: string, records: readonly string[] = []): BeltError {
  const start = `${titleOf(server)} did not ${doing}`;
  const what = records.length > 0 ? `change ${records.join(", ")}` : "do that";
  if (rcode === "REFUSED")
    return new BeltError("provider.requirements", `${start}: the key ${server.key.name} may not ${what} (REFUSED)`, {
      hint: "Allow the key transfers and updates of the zone, at its primary server. This prints an example: belt policy rfc2136",
    });
  if (rcode === "NOTAUTH")
    return new BeltError("provider.refused", `${start}: it is not that zone's server (NOTAUTH)`, {
      hint: "Set dns.options.server to the zone's primary server.",
    });
  if (["YXDOMAIN", "YXRRSET", "NXRRSET"].includes(rcode))
    return new BeltError("provider.refused", `${start}: somebody changed its records meanwhile (${rcode})`, {
      hint: "Run the same command again.",
      retryable: true,
    });
  return new BeltError("provider.refused", `${start} (${rcode})`, {
    hint: "Read the reason in the server's log. It must be able to write the zone's file and journal, and may limit the records of one name.",
  });
}
