import { createHash } from "node:crypto";
import { BeltError, defineProvider } from "beltkit";

const defaults = { image: "images:debian/13/cloud", size: "2cpu-4gb" };
const optionsOf = ({ options, size }) => ({ ...defaults, ...options, ...(size && { size }) });
const option = (name, description) => ({ type: "string", minLength: 1, default: defaults[name], description });

const install = "Install it: apt-get install incus";
const byHand = "Try it by hand: incus list";

/** Virtual machines of Incus, through its command. */
export default defineProvider({
  contract: 1,
  name: "incus",
  title: "Virtual machines of Incus",
  pace: { pollMs: 2000, batch: 1, parallel: 4 },
  hostKeys: "call", // it travels in user data, which stays readable on the machine
  firewall: "none", // Incus puts its machines behind the host
  options: {
    type: "object",
    additionalProperties: false,
    properties: {
      image: option("image", "An image with cloud-init, as incus launch takes it."),
      size: option("size", "The size of machines for which none is named, such as 2cpu-4gb."),
    },
  },
  describe: (options) => {
    const { image, size } = optionsOf({ options });
    return { image, region: "incus", defaultSize: size };
  },
  open: async ({ run, clock }) => {
    /** One command. Its errors are told in its own words. */
    const incus = async (words, signal, stdin) => {
      const { code, stdout, stderr } = await run(["incus", ...words], { signal, ...(stdin && { stdin }) }).catch(
        (cause) => {
          signal.throwIfAborted();
          throw new BeltError("provider.requirements", "the command incus is not installed", { hint: install, cause });
        },
      );
      if (code === 0) return stdout;
      throw new BeltError("provider.refused", `incus ${words[0]}: ${stderr.trim()}`, { hint: byHand, retryable: true });
    };
    const list = async (key, value, signal) =>
      JSON.parse(await incus(["list", `user.${key}=${value}`, "--format", "json"], signal)).map(machineOf);
    /** The instance of a machine and its state now; none if it is gone, whoever has its name today. */
    const find = async ({ id, clusterId }, signal) =>
      (await list("belt-cluster-id", clusterId, signal)).find((one) => one.id === id);
    const power = (verb) => async (machine, signal) => {
      const now = await find(machine, signal);
      if (!now) throw new BeltError("machine.missing", `the instance of ${machine.name} is gone`);
      const isOff = now.state.kind === "stopped";
      if (verb === "restart" || isOff === (verb === "start"))
        await incus([isOff ? "start" : verb, instanceOf(machine)], signal);
      const wanted = verb === "stop" ? "stopped" : "running"; // with an address, which takes a while
      for (let tries = 0; tries < 120 && (await find(machine, signal))?.state.kind !== wanted; tries += 1)
        await clock.sleep(1000, signal);
    };
    return {
      name: "incus",
      check: ({ requests }, signal) => check(incus, requests, signal),
      list: (clusterId, signal) => list("belt-cluster-id", clusterId, signal),
      clusters: async (name, signal) => [
        ...new Set((await list("belt-cluster", name, signal)).map(({ clusterId }) => clusterId)),
      ],
      create: (requests, signal) => Promise.all(requests.map((request) => create({ incus, list }, request, signal))),
      remove: (machines, signal) =>
        Promise.all(
          machines.map(async (machine) => {
            try {
              if (await find(machine, signal)) await incus(["delete", "--force", instanceOf(machine)], signal);
              return { kind: "removed", machine };
            } catch (error) {
              signal.throwIfAborted();
              return { kind: "failed", machine, error };
            }
          }),
        ),
      power: { start: power("start"), stop: power("stop"), restart: power("restart") },
      [Symbol.asyncDispose]: async () => {},
    };
  },
});

async function check(incus, requests, signal) {
  const sizes = new Set(requests.map((request) => optionsOf(request).size).filter((size) => !limitsOf(size)));
  const problems = [...sizes].map((size) => ({ message: `${size} is no size`, hint: "Write it like 2cpu-4gb." }));
  try {
    await incus(["list", "--format", "json"], signal);
  } catch (error) {
    signal.throwIfAborted();
    problems.push({ message: error.message, hint: error.hint });
  }
  return problems;
}

/** Whatever launch said, the list tells what came of it: names are unique, so a second one is never made. */
async function create({ incus, list }, request, signal) {
  const { name, group, clusterId, clusterName, specHash } = request;
  const { image, size } = optionsOf(request);
  const marks = { "cluster-id": clusterId, cluster: clusterName, name, group, spec: specHash, image, size };
  const config = {
    ...Object.fromEntries(Object.entries(marks).map(([key, value]) => [`user.belt-${key}`, value])),
    ...{ ...limitsOf(size), "cloud-init.user-data": cloudConfig(request) },
  };
  const launch = ["launch", image, instanceOf(request), "--vm"];
  const failure = limitsOf(size)
    ? await incus(launch, signal, JSON.stringify({ config })).then(
        () => undefined,
        (error) => error,
      )
    : new BeltError("provider.refused", `${size} is no size`, { hint: "Write it like 2cpu-4gb." });
  signal.throwIfAborted();
  const machine = (await list("belt-cluster-id", clusterId, signal)).find((one) => one.name === name);
  if (!machine) return { kind: "refused", name, error: failure ?? new BeltError("machine.missing", `${name} is gone`) };
  return { kind: failure ? "exists" : "accepted", machine };
}

const instanceOf = ({ name, clusterId }) =>
  `${name}-${createHash("sha256").update(clusterId).digest("hex").slice(0, 8)}`;

function limitsOf(size) {
  const [, cpu, memory] = /^([1-9]\d*)cpu-([1-9]\d*)gb$/.exec(size) ?? [];
  return cpu && { "limits.cpu": cpu, "limits.memory": `${memory}GiB` };
}

/** https://docs.cloud-init.io/en/latest/reference/modules.html; JSON is YAML. Incus's images come without an SSH server. */
function cloudConfig({ name, hostKey, authorizedKeys }) {
  const ssh_keys = { ed25519_private: hostKey.privateKey.reveal(), ed25519_public: hostKey.publicKey };
  const login = { ssh_authorized_keys: authorizedKeys, ssh_pwauth: false, disable_root: false };
  const config = { hostname: name, ...login, ssh_deletekeys: true, ssh_keys, packages: ["openssh-server"] };
  return `#cloud-config\n${JSON.stringify(config)}\n`;
}

function machineOf({ status, created_at, config, state }) {
  const mark = (key) => config[`user.belt-${key}`];
  // The engine's own bridges on the machine have no counterpart on the host.
  const links = Object.values(state?.network ?? {}).filter(({ host_name }) => host_name);
  const addresses = links.flatMap((link) => link.addresses);
  const privateAddress = addresses.find(({ family, scope }) => family === "inet" && scope === "global")?.address;
  const kind = status === "Stopped" ? "stopped" : status === "Running" && privateAddress ? "running" : "creating";
  return {
    ...{ id: config["volatile.uuid"], name: mark("name"), group: mark("group"), provider: "incus", state: { kind } },
    ...{ clusterId: mark("cluster-id"), clusterName: mark("cluster"), specHash: mark("spec"), image: mark("image") },
    ...{ publicAddress: undefined, privateAddress, user: "root", port: 22, hostKey: undefined },
    ...{ size: mark("size"), region: "incus", createdAt: new Date(created_at).toISOString() },
  };
}
