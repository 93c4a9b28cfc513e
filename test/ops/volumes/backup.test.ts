import { createHash } from "node:crypto";
import { once } from "node:events";
import { globSync, writeFileSync } from "node:fs";
import { connect } from "node:http2";
import { duplexPair } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { choose } from "../../../src/ops/volumes/backup/catalog.ts";
import { serveFolder } from "../../../src/ops/volumes/backup/folder-server.ts";
import { storeAccount, volumeKey } from "../../../src/ops/volumes/backup/store.ts";
import { noSuchVolume } from "../../../src/ops/volumes/survey.ts";
import { Secret } from "../../../src/util/secret.ts";
import { temporaryFolder } from "../../support/temporary.ts";

test("a node reaches only the files of a repository, and stores none that is damaged", async () => {
  await using folder = await temporaryFolder();
  writeFileSync(`${folder.path}/secret`, "mine");
  const [here, there] = duplexPair();
  const over = new AbortController();
  const served = serveFolder(`${folder.path}/repository`, here, over.signal);
  const client = connect("http://node", { createConnection: () => there });
  const ask = async (method, path, body?, range?) => {
    const request = client
      .request({ ":method": method, ":path": path, "content-length": body?.length, range })
      .end(body);
    return `${(await once(request, "response"))[0][":status"]} ${await text(request)}`;
  };
  const id = createHash("sha256").update("content").digest("hex");
  expect(await ask("POST", `/data/${id}`, "conte")).toBe("400 ");
  expect(await ask("POST", `/data/${id}`, "content")).toBe("200 ");
  expect(await ask("GET", `/data/${id}`, undefined, "bytes=1-3")).toBe("206 ont");
  expect(await ask("GET", "/data/")).toBe(`200 [{"name":"${id}","size":7}]`);
  expect([await ask("POST", "/config", "1"), await ask("POST", "/config", "2")]).toEqual(["200 ", "403 "]);
  for (const path of ["/../secret", "/data/../../secret", "/data/%2e%2e", "/", `/other/${id}`])
    for (const method of ["GET", "DELETE"]) expect(await ask(method, path)).toBe("404 ");
  expect(await ask("DELETE", "/data/")).toBe("404 ");
  expect(globSync("**", { cwd: folder.path })).toEqual(
    expect.arrayContaining(["secret", `repository/data/${id.slice(0, 2)}/${id}`]),
  );
  client.destroy();
  over.abort();
  await served;
});

test("a volume is not called missing while a machine cannot be asked", () => {
  const error = noSuchVolume({ hosts: [], silent: [{ name: "node1", why: "node1 is stopped" }] }, "db");
  expect(error).toMatchObject({ code: "guard.data", message: expect.stringMatching(/may be on node1.*is stopped/) });
});

test("nodes never get the credentials that manage machines or DNS", () => {
  const first = (spec) =>
    storeAccount({
      deps: { env: { AWS_ACCESS_KEY_ID: "id" } },
      spec: { provider: "ssh", machines: [], backup: { volumes: { to: "s3://b" } }, ...spec },
    }).credentials[0];
  expect(first({})).toBe("AWS_ACCESS_KEY_ID");
  for (const spec of [{ provider: "aws" }, { machines: [{ provider: "aws" }] }, { dns: { provider: "aws" } }])
    expect(first(spec)).toBe("BELT_S3_ACCESS_KEY_ID");
});

test("the key of existing repositories never changes, and an operator's own SSH key yields none", async () => {
  await using folder = await temporaryFolder();
  writeFileSync(`${folder.path}/ssh`, "");
  const keyFor = async (privateKey, comment = "belt-shop") => {
    const ssh = {
      privateKey: new Secret(privateKey),
      publicKey: `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA== ${comment}`,
    };
    return (
      await volumeKey({
        deps: { env: {} },
        folder: { keys: folder.path },
        spec: {},
        keyring: { ssh: async () => ({ current: ssh, former: [] }) },
      })
    ).reveal();
  };
  expect(await keyFor("one\r\ntwo\n")).toBe("8b3ae5d5bb009ff59c7f14c421b6ffa551ff283668c4d136722062d3c9dde39b");
  await expect(keyFor("one", "belt-access:ci")).rejects.toThrow("does not include the key");
});

test("the newest backup of the cluster itself is chosen, and an id stands for its whole run", () => {
  const backups = ["a db drill 4", "b db shop 3", "c files shop 2", "d files shop 2", "e db shop 2"].map((line) => {
    const [id, volume, cluster, at] = line.split(" ");
    return { id, volume, cluster, at };
  });
  const ids = (choice) =>
    choose({ backups, store: { name: "store" } }, "shop", choice)
      .map(({ id }) => id)
      .join("");
  expect([ids({}), ids({ volumes: ["db"] }), ids({ backup: "c" })]).toEqual(["bcd", "b", "ce"]);
  expect(() => ids({ volumes: ["files"], backup: "b" })).toThrow("no backup of files from 3");
  expect(() => ids({ backup: "z" })).toThrow("no backup z");
});
