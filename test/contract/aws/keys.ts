import { expect } from "vitest";
import { operatorKey } from "../../support/cloud-requests.ts";
import { crash, type It, only, own, tagged } from "./server.ts";

const line = operatorKey.publicKey.split(" ").slice(0, 2).join(" ");
const key = { KeyName: "shop", PublicKeyMaterial: Buffer.from(line), ...tagged("key-pair") };

/** Key pairs. */
export function keyTests(it: It): void {
  it("imports an Ed25519 key, and shows it only when asked to", async ({ ec2 }) => {
    await ec2.importKeyPair(key);
    await ec2.importKeyPair({ KeyName: "other", PublicKeyMaterial: key.PublicKeyMaterial });
    expect(only((await ec2.describeKeyPairs(own)).KeyPairs)).not.toHaveProperty("PublicKey");
    const { KeyName, PublicKey } = only((await ec2.describeKeyPairs({ ...own, IncludePublicKey: true })).KeyPairs);
    expect(KeyName).toBe("shop");
    expect(PublicKey?.slice(0, line.length)).toBe(line);
  });

  it("refuses a second key of a name and a text that is no key, but not a second deletion", async ({
    ec2,
    refuses,
  }) => {
    await ec2.importKeyPair(key);
    await refuses(ec2.importKeyPair(key), "InvalidKeyPair.Duplicate");
    await refuses(
      ec2.importKeyPair({ KeyName: "odd", PublicKeyMaterial: Buffer.from("no key") }),
      "InvalidKey.Format",
      { moto: crash },
    );
    for (const _ of ["once", "twice"]) await ec2.deleteKeyPair({ KeyName: "shop" });
    expect((await ec2.describeKeyPairs(own)).KeyPairs).toEqual([]);
  });
}
