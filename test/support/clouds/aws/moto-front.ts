import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { Mutex } from "../../../../src/util/async/concurrency.ts";
import type { Call, Reply } from "../call.ts";
import { Faults } from "../faults.ts";
import { region } from "./clients.ts";
import { goodKeys } from "./fake-aws.ts";
import type { Moto } from "./moto.ts";
import { asMotoNeeds, finishFor } from "./moto-corrections.ts";
import { route53Call } from "./route53.ts";

/** What belt talks to in place of moto: it asks for small pages, spoils calls on demand, and corrects those faults of moto that would end most tests early. */
export interface MotoFront extends AsyncDisposable {
  /** The variables that lead belt here. */
  readonly env: Readonly<Record<string, string>>;
  /** Of their effects, it knows `reply` and `lose-reply`. */
  readonly faults: Faults;
  /** All calls, as belt sent them. */
  readonly calls: readonly Call[];
  /** Runs `look` from now on after each call that may have changed something, before the reply. */
  watch(look: () => Promise<void>): void;
}

/** Starts a front on loopback. */
export async function startFront(moto: Moto): Promise<MotoFront> {
  const faults = new Faults();
  const calls: Call[] = [];
  const looks: (() => Promise<void>)[] = [];
  // moto's threads share its state without locks.
  const turn = new Mutex();
  const pass = async (call: Call): Promise<Reply> => {
    const reply = await forward(moto, call);
    if (reply.status === 200) await finishFor(moto, formOf(call));
    if (isChange(call)) for (const look of looks) await look();
    return reply;
  };
  const server = createServer(async (request, response) => {
    const body = await text(request).catch(() => undefined);
    if (body === undefined) return; // belt was interrupted
    const { method = "", url = "", headers } = request;
    const { pathname: path, searchParams: query } = new URL(url, moto.url);
    const call: Call = {
      ...(route53Call(method, path) ?? { operation: new URLSearchParams(body).get("Action") ?? "", parameters: {} }),
      ...{ number: calls.length + 1, atMs: performance.now(), method, path, query, body },
      authorization: headers.authorization ?? "",
      headers: { "content-type": headers["content-type"] ?? "" },
    };
    calls.push(call);
    const [effect] = faults.effectsOn(call);
    const reply = effect?.kind === "reply" ? effect.reply : await turn.run(() => pass(call));
    if (effect?.kind === "lose-reply") request.socket.destroy();
    // moto calls some of its XML text/html, which belt takes for a proxy's page.
    else response.writeHead(reply.status, { "content-type": "text/xml" }).end(reply.body);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    env: {
      AWS_ACCESS_KEY_ID: goodKeys.id,
      AWS_SECRET_ACCESS_KEY: goodKeys.secret,
      AWS_REGION: region,
      AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    },
    faults,
    calls,
    watch: (look) => void looks.push(look),
    [Symbol.asyncDispose]: async () => {
      server.close().closeAllConnections();
      await turn.run(async () => {}); // moto may end next
    },
  };
}

/** Whether a call may change something. The one for a quota has no action in its body. */
export function isChange({ operation }: Call): boolean {
  return !/^(Describe|List|$)/.test(operation);
}

/** The parameters of a call to EC2 or Elastic Load Balancing. */
export function formOf({ body }: Call): URLSearchParams {
  return new URLSearchParams(String(body));
}

async function forward(moto: Moto, call: Call): Promise<Reply> {
  const { operation, method, path, authorization, headers } = call;
  const [form, query] = [formOf(call), new URLSearchParams(call.query)];
  // moto pages no other list that belt reads.
  if (operation === "DescribeInstances") form.set("MaxResults", "2");
  if (operation === "DescribeLoadBalancers") form.set("PageSize", "1");
  if (operation === "ListResourceRecordSets") query.set("maxitems", "2");
  const body = form.has("Action") ? String(asMotoNeeds(form)) : String(call.body) || null;
  const reply = await fetch(`${moto.url}${path}?${query}`, { method, headers: { ...headers, authorization }, body });
  return { status: reply.status, body: await reply.text() };
}
