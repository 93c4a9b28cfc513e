import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";

/** A server that is compatible with S3, with one bucket, as far as backups need it. */
export interface FakeBucket extends AsyncDisposable {
  readonly url: string;
  readonly objects: Map<string, string>;
  /** The regions that requests were signed for, in their order. */
  readonly regions: readonly string[];
}

/** How a server differs from a kind one. */
export interface BucketTraits {
  /** Requests that are signed for another region are redirected. */
  readonly region?: string;
  /** What the last page of a listing has instead of no token. */
  readonly lastPage?: string;
  /** Where it stops answering. */
  readonly silent?: "at once" | "in the body";
  /** Whether it wants the bucket in the host name, and refuses it in the path. */
  readonly needsHostNames?: boolean;
}

/** How many objects a page of the listing has. */
const pageSize = 2;

/** Starts the server. It checks who signed a request, and not the signature itself. */
export async function openFakeBucket(
  bucket: string,
  accessKey: string,
  traits: BucketTraits = {},
): Promise<FakeBucket> {
  const regions: string[] = [];
  const objects = new Map<string, string>();
  const signed = new RegExp(
    `^AWS4-HMAC-SHA256 Credential=${accessKey}/\\d{8}/([\\w-]+)/s3/aws4_request, .*Signature=\\w{64}$`,
  );
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://localhost");
    const inHost = traits.needsHostNames ? `/${request.headers.host?.split(".")[0]}` : "";
    const [, inBucket = "", key = ""] = /^\/([^/]*)\/?(.*)$/.exec(inHost + decodeURIComponent(pathname)) ?? [];
    const refuse = (status: number, code: string): void => {
      const error = `<Error><Code>${code}</Code><Message>refused by the test</Message></Error>`;
      response.writeHead(status, { "content-type": "application/xml" }).end(error);
    };
    const [, region] = signed.exec(request.headers.authorization ?? "") ?? [];
    if (region === undefined) return refuse(403, "InvalidAccessKeyId");
    regions.push(region);
    if (traits.silent === "in the body") response.write("<");
    if (traits.silent) return;
    if (traits.region !== undefined && traits.region !== region) {
      response.setHeader("x-amz-bucket-region", traits.region);
      return refuse(301, "PermanentRedirect");
    }
    if (inBucket === "") return void response.end("<ListAllMyBucketsResult><Buckets/></ListAllMyBucketsResult>");
    if (inBucket !== bucket) return refuse(404, "NoSuchBucket");
    if (request.method === "PUT") {
      const chunks: Buffer[] = [];
      for await (const chunk of request) chunks.push(chunk);
      objects.set(key, Buffer.concat(chunks).toString());
      response.end();
    } else if (request.method === "DELETE") {
      objects.delete(key);
      response.writeHead(204).end();
    } else if (key === "") {
      response
        .writeHead(200, { "content-type": "application/xml" })
        .end(listing(bucket, objects, searchParams, traits));
    } else {
      const text = objects.get(key);
      if (text === undefined) return refuse(404, "NoSuchKey");
      response.end(text);
    }
  };
  const server = createServer((request, response) => void answer(request, response));
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  return {
    url: `http://127.0.0.1:${typeof address === "object" ? address?.port : ""}`,
    objects,
    regions,
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      server.close();
      await once(server, "close");
    },
  };
}

function listing(
  bucket: string,
  objects: ReadonlyMap<string, string>,
  asked: URLSearchParams,
  { lastPage = "" }: BucketTraits,
): string {
  const prefix = asked.get("prefix") ?? "";
  const all = [...objects].filter(([key]) => key.startsWith(prefix) && !key.slice(prefix.length).includes("/")).sort();
  const from = Number(asked.get("continuation-token") ?? 0);
  const page = all.slice(from, from + pageSize);
  const next =
    from + pageSize < all.length ? `<NextContinuationToken>${from + pageSize}</NextContinuationToken>` : lastPage;
  const contents = page.map(([key, text]) => `<Contents><Key>${key}</Key><Size>${text.length}</Size></Contents>`);
  return `<?xml version="1.0"?><ListBucketResult><Name>${bucket}</Name>${contents.join("")}${next}</ListBucketResult>`;
}
