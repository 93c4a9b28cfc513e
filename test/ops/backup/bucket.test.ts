import dns from "node:dns";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { bucketStore } from "../../../src/ops/backup/bucket.ts";
import { backupName, backupsIn } from "../../../src/ops/backup/store.ts";
import { systemClock as clock } from "../../../src/util/async/clock.ts";
import { openFakeBucket } from "../../support/fake-bucket.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const signal = new AbortController().signal;

/** Gives the SDK credentials as a user does. */
function signAs(id: string): void {
  vi.stubEnv("AWS_ACCESS_KEY_ID", id);
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "top-secret");
}
afterEach(() => {
  vi.unstubAllEnvs();
});

it("keeps backups in a folder of a bucket, and finds them on several pages", async () => {
  signAs("AKTEST");
  await using server = await openFakeBucket("backups", "AKTEST");
  const place = bucketStore("s3://backups/our/shop/", { env: { AWS_ENDPOINT_URL_S3: server.url }, clock });
  expect(place.name).toBe("s3://backups/our/shop");
  const names = [1, 2, 3, 4, 5].map((day) => backupName("shop", Date.UTC(2026, 11, day)));
  for (const name of names) await place.write(name, `sealed ${name}`, signal);
  server.objects.set("our/shop/older/x.age", "in another folder");
  expect((await backupsIn(place, "shop", signal)).map(({ name }) => name)).toEqual(names.toReversed());
  expect(await place.read(names[0] ?? "", signal)).toBe(`sealed ${names[0]}`);
  await place.remove(names[0] ?? "", signal);
  expect(server.objects.has(`our/shop/${names[0]}`)).toBe(false);
});

it("says why the server refused, without the credentials", async () => {
  signAs("AKOTHER");
  await using server = await openFakeBucket("backups", "AKTEST");
  const place = bucketStore("s3://backups", { env: { AWS_ENDPOINT_URL_S3: server.url }, clock });
  const refused = { code: "provider.refused", message: expect.stringMatching(/^cannot list s3:\/\/backups: Inv\w+: /) };
  await expect(place.list(signal)).rejects.toMatchObject(refused);
  signAs("AKTEST");
  const missing = bucketStore("s3://backups", { env: { AWS_ENDPOINT_URL_S3: server.url }, clock }).read(
    "x.age",
    signal,
  );
  await expect(missing).rejects.toThrow("cannot read x.age in s3://backups: NoSuchKey");
});

it("refuses what is no bucket, and a server that others on the way could read", async () => {
  expect(() => bucketStore("s3://", { env: {}, clock })).toThrow("is not a bucket");
  const readable = bucketStore("s3://backups", { env: { AWS_ENDPOINT_URL: "http://storage.example" }, clock });
  await expect(readable.list(signal)).rejects.toMatchObject({ code: "usage.invalid" });
});

const placeAt = (url: string, limits = {}) =>
  bucketStore(
    "s3://backups",
    { env: { AWS_ENDPOINT_URL_S3: url }, clock },
    { silenceMs: 20_000, callMs: 50_000, pages: 10, ...limits },
  );

it("signs for the region of the profile, and follows the bucket to its own", async () => {
  signAs("AKTEST");
  await using folder = await temporaryFolder();
  const config = path.join(folder.path, "config");
  await writeFile(config, "[default]\nregion = eu-west-1\n");
  vi.stubEnv("AWS_CONFIG_FILE", config);
  await using server = await openFakeBucket("backups", "AKTEST", { region: "eu-north-1" });
  await placeAt(server.url).write("a.age", "sealed", signal);
  expect(server.regions).toEqual(["eu-west-1", "eu-north-1"]);
  expect(await placeAt(server.url).read("a.age", signal)).toBe("sealed");
});

it.each([
  "<NextContinuationToken></NextContinuationToken>",
  "<IsTruncated>false</IsTruncated><NextContinuationToken>2</NextContinuationToken>",
])("ends a listing whose last page has %s", async (lastPage) => {
  signAs("AKTEST");
  await using server = await openFakeBucket("backups", "AKTEST", { lastPage });
  for (const name of "abc") server.objects.set(name, "sealed");
  expect((await placeAt(server.url).list(signal)).map(({ name }) => name)).toEqual(["a", "b", "c"]);
});

it("refuses a listing that never ends", async () => {
  signAs("AKTEST");
  const lastPage = "<IsTruncated>true</IsTruncated><NextContinuationToken>0</NextContinuationToken>";
  await using server = await openFakeBucket("backups", "AKTEST", { lastPage });
  await expect(placeAt(server.url).list(signal)).rejects.toThrow("the listing has more than 10 pages");
});

it.each(["at once", "in the body"] as const)("gives up on a server that falls silent %s", async (silent) => {
  signAs("AKTEST");
  await using server = await openFakeBucket("backups", "AKTEST", { silent });
  const idle = placeAt(server.url, { silenceMs: 50 });
  const slow = placeAt(server.url, { callMs: 50 });
  await expect(idle.read("a.age", signal)).rejects.toThrow(/cannot read a.age in .*inactivity/);
  await expect(idle.list(signal)).rejects.toThrow(/cannot list .*inactivity/);
  await expect(slow.write("a.age", "sealed", signal)).rejects.toThrow("could not write a.age to s3://backups within");
});

/** Gives the SDK a profile, as a user does. */
async function withProfile(text: string): Promise<AsyncDisposable> {
  const folder = await temporaryFolder();
  await writeFile(path.join(folder.path, "config"), text);
  vi.stubEnv("AWS_CONFIG_FILE", path.join(folder.path, "config"));
  signAs("AKTEST");
  return folder;
}

// The SDK uses paths for an IP address anyway, so these servers have a name.
it.each([
  ["endpoint_url", "[default]\nendpoint_url = URL\n"],
  ["services section", "[default]\nservices = own\n[services own]\ns3 =\n  endpoint_url = URL\n"],
])("names the bucket in the path for a server in the profile's %s", async (_, profile) => {
  await using server = await openFakeBucket("backups", "AKTEST");
  await using _profile = await withProfile(profile.replace("URL", server.url.replace("127.0.0.1", "localhost")));
  await bucketStore("s3://backups/shop", { env: {}, clock }).write("a.age", "sealed", signal);
  expect([...server.objects]).toEqual([["shop/a.age", "sealed"]]);
});

it("names the bucket in the host name if the profile asks for that", async () => {
  const asked: string[] = [];
  const lookup = vi.spyOn(dns, "lookup").mockImplementation((name, _, done) => {
    asked.push(name);
    done(new Error("no such host"));
  });
  onTestFinished(() => lookup.mockRestore());
  await using _profile = await withProfile(
    "[default]\nendpoint_url = http://localhost:1\ns3 =\n  addressing_style = virtual\n",
  );
  await expect(bucketStore("s3://backups", { env: {}, clock }).list(signal)).rejects.toThrow("no such host");
  expect(asked).toContain("backups.localhost");
});

/** A profile that names the server, which all host names lead to. */
function withWildcardServer(url: string, more = ""): Promise<AsyncDisposable> {
  const lookup = vi
    .spyOn(dns, "lookup")
    .mockImplementation((_name, _options, done) => setImmediate(done, null, [{ address: "127.0.0.1", family: 4 }]));
  onTestFinished(() => lookup.mockRestore());
  return withProfile(`[default]\nendpoint_url = ${url.replace("127.0.0.1", "localhost")}\n${more}`);
}

it("finds out once that the profile's server needs the bucket in the host name", async () => {
  await using server = await openFakeBucket("backups", "AKTEST", { needsHostNames: true });
  await using _profile = await withWildcardServer(server.url);
  const place = bucketStore("s3://backups/shop", { env: {}, clock });
  await place.write("a.age", "sealed", signal);
  expect([...server.objects]).toEqual([["shop/a.age", "sealed"]]);
  const requests = server.regions.length;
  expect(await place.read("a.age", signal)).toBe("sealed");
  expect(server.regions).toHaveLength(requests + 1);
});

it("keeps to paths if the profile asks for them", async () => {
  await using server = await openFakeBucket("backups", "AKTEST", { needsHostNames: true });
  await using _profile = await withWildcardServer(server.url, "s3 =\n  addressing_style = path\n");
  await expect(bucketStore("s3://backups", { env: {}, clock }).list(signal)).rejects.toThrow("NoSuchBucket");
});

it("writes to no other bucket of a server that ignores host names", async () => {
  await using server = await openFakeBucket("shop", "AKTEST");
  await using _profile = await withWildcardServer(server.url);
  const place = bucketStore("s3://mistyped/shop", { env: {}, clock });
  await expect(place.write("a.age", "sealed", signal)).rejects.toThrow("NoSuchBucket");
  expect(server.objects.size).toBe(0);
});
