import type { Connect, Connection, ExecResult, Target } from "../../../src/ssh/connection.ts";
import { generateKeyPair } from "../../../src/ssh/keys.ts";
import type { CloudHosts, CloudMachine } from "../../support/clouds/hosts.ts";
import { paperHosts } from "../../support/clouds/paper-hosts.ts";
import { worldConnect } from "../../support/world/host.ts";
import { type Around, changeWorld, readWorld } from "../../support/world/state.ts";
import { changeMachine } from "../../support/world/swarm-copies.ts";
import { aMachine } from "../../support/world.ts";

/** The simulated hosts and engines of a world, behind the machines of a fake cloud. */
export interface WorldHosts {
  readonly hosts: CloudHosts;
  readonly connect: Connect;
  /** The machines that were started, in order: started again, they get the same addresses. */
  readonly started: readonly CloudMachine[];
}

/** A machine enters the world at first contact, because not every cloud knows its name. */
export function worldHosts(folder: string, around: Around): WorldHosts {
  const paper = paperHosts();
  const started: CloudMachine[] = [];
  const userData = new Map<string, string | undefined>();
  const hosts: CloudHosts = {
    ...paper,
    start: (machine, data) => {
      started.push(machine);
      userData.set(machine.id, data);
      return paper.start(machine, data);
    },
    remove: (id) => {
      changeWorld(folder, ({ machines }) => ({
        machines: Object.fromEntries(Object.entries(machines).filter(([, { machine }]) => machine.id !== id)),
      }));
      return paper.remove(id);
    },
  };
  const enter = ({ name, address, hostKeys }: Target): void => {
    const id = started.find((one) => paper.addresses(one.id)?.publicAddress === address)?.id;
    if (id === undefined || readWorld(folder).machines[name]) return;
    const hostKey = hostKeys.find((key) => userData.get(id)?.includes(key));
    const machine = aMachine(name, { kind: "running" }, { ...paper.addresses(id), id, hostKey });
    const host = { machine, authorizedKeys: [], configured: false, local: undefined, swarmId: undefined };
    changeWorld(folder, ({ machines }) => ({ machines: { ...machines, [name]: host } }));
  };
  const open = worldConnect(folder, around);
  const connect: Connect = async (target, ...rest) => {
    enter(target);
    return withKeysAndFiles(folder, await open(target, ...rest));
  };
  return { hosts, connect, started };
}

/** Adds what the world's hosts do not know: host keys of their own, operators' keys, and files that are written one by one. */
function withKeysAndFiles(folder: string, connection: Connection): Connection {
  const { name } = connection;
  const said = (stdout: string): ExecResult => ({ code: 0, stdout, stderr: "" });
  let hostKey = "";
  return {
    ...connection,
    writeFile: async (file, content, ...rest) => {
      if (typeof content !== "string") return await connection.writeFile(file, content, ...rest);
      changeMachine(folder, name, ({ files }) => ({ files: { ...files, [file]: btoa(content) } }));
    },
    exec: async (argv, options) => {
      const script = typeof options.stdin === "string" ? options.stdin : "";
      if (script.includes("# beltkit: make a host key")) {
        hostKey = generateKeyPair("").publicKey.split(" ").slice(0, 2).join(" ");
        return said(`belt.key=${hostKey}\n`);
      }
      if (script.includes("# beltkit: put its host key in place")) {
        changeMachine(folder, name, ({ machine }) => ({ machine: { ...machine, hostKey } }));
        return said(`belt.served=${hostKey}\n`);
      }
      // The releases' script for operators' keys.
      if (!script.includes("echo differs")) return await connection.exec(argv, options);
      const [, , , how, ...operators] = argv;
      const wanted = operators.filter((_, index) => index % 3 === 2 && operators[index - 1] !== "");
      const differs = String(readWorld(folder).machines[name]?.authorizedKeys) !== String(wanted);
      if (how === "write") changeMachine(folder, name, () => ({ authorizedKeys: wanted }));
      return said(differs ? "differs\n" : "");
    },
  };
}
