// Loaded now: virtual time would run on while belt loads them.
import "../../../src/core/health/balancer.ts";
import "../../../src/core/resources/haproxy/index.ts";
import { configFile } from "../../../src/core/resources/haproxy/files.ts";
import type { Connect } from "../../../src/ssh/connection.ts";

/** The HAProxy of a machine. It knows its configuration, and nothing of its servers. */
interface Proxy {
  config: string;
  isRunning: boolean;
}

/** Connections whose hosts also have HAProxy. `proxies` is by host key, so a new machine has none. */
export function withHaproxy(connect: Connect, proxies: Map<string, Proxy>): Connect {
  return async (...args) => {
    const connection = await connect(...args);
    const exec: typeof connection.exec = async (argv, options) => {
      const result = await connection.exec(argv, options);
      if (!/^# beltkit: (read|configure) HAProxy/.test(String(options.stdin))) return result;
      const staged = new RegExp(`^stage ${configFile} (\\S+)`, "m").exec(String(options.stdin))?.[1];
      if (staged) proxies.set(connection.hostKey, { config: staged, isRunning: true });
      const { config = "", isRunning } = proxies.get(connection.hostKey) ?? {};
      const running = isRunning ? `belt.running=${/description (\S+)/.exec(atob(config))?.[1]}\n` : "";
      return { code: 0, stdout: config && `belt.config=${config}\nbelt.boot=yes\n${running}`, stderr: "" };
    };
    return { ...connection, exec };
  };
}
