import type { Plugin } from "rolldown";

/** What stands in for the parts of ssh2 that belt never uses, by their paths in its folder `lib`. */
const unused: Readonly<Record<string, string>> = {
  // It loads TLS, and Node.js then reads all trusted certificates.
  "http-agents.js": "module.exports = {};",
  "server.js": "module.exports = {};",
  "keygen.js": "module.exports = {};",
  "protocol/SFTP.js": `exports.SFTP = class { constructor() { throw new Error("built without SFTP"); } };`,
  // WebAssembly that is compiled at every start, for a cipher that `src/ssh/connect.ts` does not offer.
  "protocol/crypto/poly1305.js": `module.exports = async () => ({
    _malloc: () => 0,
    cwrap: () => () => { throw new Error("built without chacha20-poly1305"); },
  });`,
};

/** Bundles only the client of ssh2, and none of its native parts: it does without them if they fail to load. */
export const leanSsh2: Plugin = {
  name: "lean-ssh2",
  resolveId: { filter: { id: /\.node$|^cpu-features$/ }, handler: () => "\0native" },
  load: {
    filter: { id: /^\0native$|\/ssh2\/lib\// },
    handler: (id) =>
      id === "\0native"
        ? `module.exports = {}; throw new Error("not built");`
        : unused[id.replace(/.*\/ssh2\/lib\//, "")],
  },
};
