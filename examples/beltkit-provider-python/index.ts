import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { BeltError, defineProvider, type Machine } from "beltkit";

type Created = { kind: "accepted" | "exists"; machine: Machine } | { kind: "refused"; name: string; reason: string };

export default defineProvider({
  contract: 1,
  name: "python",
  title: "Machines of a Python program",
  pace: { pollMs: 1000, batch: 10, parallel: 1 },
  hostKeys: "call",
  firewall: "none",
  options: { type: "object", additionalProperties: false },
  describe: () => ({ image: "plain", region: "here", defaultSize: "small" }),
  open: async ({ env }) => {
    async function call<Answer>(method: string, input: unknown, signal: AbortSignal): Promise<Answer> {
      signal.throwIfAborted();
      const options = { env, signal, timeout: 60_000, maxBuffer: 2 ** 26 };
      const running = promisify(execFile)("python3", [`${import.meta.dirname}/provider.py`, method], options);
      // Input has private keys, so it is no argument. If the pipe breaks, the program's exit says why.
      running.child.stdin?.on("error", () => {}).end(JSON.stringify(input));
      try {
        return JSON.parse((await running).stdout);
      } catch (cause) {
        signal.throwIfAborted();
        throw new BeltError("provider.unavailable", `provider.py ${method} failed: ${cause}`, { cause });
      }
    }
    return {
      name: "python",
      check: ({ requests }, signal) => call("check", requests, signal),
      list: (clusterId, signal) => call("list", clusterId, signal),
      create: async (requests, signal) => {
        const input = requests.map((one) => ({ ...one, hostPrivateKey: one.hostKey.privateKey.reveal() }));
        return (await call<Created[]>("create", input, signal)).map((one) =>
          one.kind === "refused" ? { ...one, error: new BeltError("provider.refused", one.reason) } : one,
        );
      },
      remove: (machines, signal) => call("remove", machines, signal),
      [Symbol.asyncDispose]: async () => {},
    };
  },
});
