import type { CliCommand } from "../../command.ts";
import { printText } from "../../output.ts";
import { passphraseFile, readPassphrase } from "../../prompts/passphrase.ts";
import { firstWord, readNamedFile } from "../../render/plurals.ts";

/** Imports an exported cluster. */
export const importCommand: CliCommand = {
  usage: "<file>",
  details:
    "The cluster works here at once, with the same machines, swarm and keys. Creating machines needs an export that includes the certificate authority's key (--with-ca). Cloud credentials are read from this environment. While the original folder is still used, the lock in the swarm lets only one of the two change the cluster at a time.",
  options: [
    passphraseFile,
    {
      flags: "--key <file>",
      summary: "Your own private SSH key, if it was given access; it is not copied",
    },
  ],
  examples: [
    ["belt import shop.age", "Into the nearest .belt, or a new one here"],
    ["belt import shop-anna.age --key ~/.ssh/id_ed25519", "Access for your own SSH key"],
  ],
  json: "none",
  changes: () => true,
  run: async (call, context) => {
    const sealed = await readNamedFile(context, firstWord(call), "Create one with: belt export FILE");
    const passphrase = await readPassphrase(context, call, false);
    const { name, file: own } = await context.library.importCluster(sealed, passphrase, call.text("--key"));
    printText(context, `Imported cluster ${name}; its file is ${own}\nNext: belt status --cluster ${name}\n`);
  },
};
