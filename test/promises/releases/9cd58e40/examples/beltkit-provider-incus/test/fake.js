import { randomUUID } from "node:crypto";
import { fileURLToPath } from "node:url";

/**
 * The command incus as far as the provider uses it, with nothing behind it: an instance gets its address some time after it
 * started, names are unique, and a reply can get lost.
 */
export function openFake({ addressMs = 40 } = {}) {
  const instances = new Map();
  const ledger = [];
  let losing = false;

  const start = (instance) => Object.assign(instance, { status: "Running", startedAt: Date.now() });
  const must = (name) => instances.get(name) ?? refuse(`Failed to fetch instance "${name}": Instance not found`);
  const commands = {
    list: ([filter = ""]) => {
      const [key, value] = filter.split("=");
      const all = [...instances.values()];
      return JSON.stringify(all.filter(({ config }) => !value || config[key] === value).map(rendered));
    },
    launch: ([, name], stdin) => {
      if (instances.has(name)) refuse('Failed creating instance record: This "instances" entry already exists');
      const config = { ...JSON.parse(stdin).config, "volatile.uuid": randomUUID() };
      const address = `10.77.0.${instances.size + 2}`;
      instances.set(name, start({ name, config, address, created_at: new Date().toISOString() }));
    },
    start: ([name]) =>
      must(name).status === "Running" ? refuse("The instance is already running") : start(must(name)),
    stop: ([name]) => Object.assign(must(name), { status: "Stopped" }),
    restart: ([name]) => (must(name).status === "Running" ? start(must(name)) : refuse("The instance is not running")),
    delete: ([name]) => instances.delete(must(name).name),
  };

  /** An address of the machine's own, and the bridge that an engine makes on it. */
  const rendered = ({ address, startedAt, ...instance }) => {
    const inet = (text) => [{ family: "inet", scope: "global", address: text }];
    const isUp = instance.status === "Running" && Date.now() - startedAt >= addressMs;
    const network = {
      docker0: { host_name: "", addresses: inet("172.17.0.1") },
      enp5s0: { host_name: "tap1", addresses: isUp ? inet(address) : [] },
    };
    return { ...instance, state: instance.status === "Running" ? { network } : null };
  };

  return {
    /** Every change that took effect. */
    ledger,
    left: () => [...instances.values()],
    loseNextReply: () => {
      losing = true;
    },
    /** In the place of what runs programs for a provider. */
    run: async ([, verb, ...words], { stdin, signal }) => {
      signal?.throwIfAborted();
      try {
        const names = words.filter((word) => !word.startsWith("--") && word !== "json");
        const said = commands[verb](names, stdin);
        if (verb !== "list") ledger.push(`${verb} ${names.at(-1)}`);
        const isLost = losing && verb === "launch";
        if (isLost) losing = false;
        return isLost
          ? { code: 1, stdout: "", stderr: "Error: connection reset by peer" }
          : { code: 0, stdout: typeof said === "string" ? said : "", stderr: "" };
      } catch (error) {
        return { code: 1, stdout: "", stderr: `Error: ${error.message}\n` };
      }
    },
  };
}

function refuse(message) {
  throw new Error(message);
}

// As a program: one command on a host without instances.
if (process.argv.length > 2 && process.argv[1] === fileURLToPath(import.meta.url)) {
  const { code, stdout, stderr } = await openFake().run(["incus", ...process.argv.slice(2)], {});
  process.stdout.write(stdout);
  process.stderr.write(stderr);
  process.exitCode = code;
}
