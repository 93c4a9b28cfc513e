import { execFile } from "node:child_process";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { keysOf, openGivenHosts } from "../support/given-hosts.ts";
import type { Outside } from "../support/outside.ts";
import { endingOf, managersAndWorkers, openRig, program, type Rig, startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { callsIn, commandsIn, engineLog, watchCommands } from "../support/watch-host.ts";

const execute = promisify(execFile);

/** What a command costs. */
interface Cost {
  /** Files of the program that it loads: each costs a millisecond or more. */
  readonly files: number;
  /** Commands over SSH on the machine that gets most of them: each costs two round trips. */
  readonly commands: number;
  /** Calls to the engines of all machines. */
  readonly calls: number;
}

/** What everyday commands may cost on three machines that match their file. Raise it only knowingly. */
const budgets: readonly (readonly [command: string, most: Cost])[] = [
  ["--help", { files: 3, commands: 0, calls: 0 }],
  ["ls", { files: 11, commands: 0, calls: 0 }],
  // Two of its calls read unfinished moves and deploys, at the same time as the services and tasks.
  ["status", { files: 15, commands: 1, calls: 7 }],
  // The planner is a file of its own, so that a deploy need not load it.
  ["plan", { files: 11, commands: 0, calls: 4 }],
  ["up --yes", { files: 15, commands: 1, calls: 23 }],
];

/** How many commands over SSH a host gets that becomes a node with its engine as it is. One, the proof of its host key, runs beside the others. */
const firstCommands = 6;
/** And from the next `up`: one asks whose host it is, one reads all the rest. */
const laterCommands = 2;

it("everyday commands cost no more than they did", async () => {
  await using rig = await openRig("budget", `engine: { daemon: { debug: true } }\n${managersAndWorkers(2)}`);
  expect(endingOf(await rig.up())).toBe("done");
  const machines = await Promise.all(["mg1", "node1", "node2"].map((name) => rig.machine(name)));
  await Promise.all(machines.map((machine) => machine.script(watchCommands({ typed: false }))));
  for (const [command, most] of budgets) {
    let cost = await costOf(rig, machines, command.split(" "));
    // A manager that is silent for 250 ms is asked whether it runs. That is the cost of a busy host, unless it comes every time.
    for (let tries = 1; tries < 5 && cost.called.includes("GET /version"); tries++) {
      cost = await costOf(rig, machines, command.split(" "));
    }
    expect(cost.files, command).toBeGreaterThan(0);
    expect(cost.calls > 0, command).toBe(most.calls > 0);
    const more = {
      files: cost.files - most.files,
      commands: cost.commands - most.commands,
      calls: cost.calls - most.calls,
    };
    expect
      .soft(
        Object.values(more).filter((by) => by > 0),
        `belt ${command} costs ${JSON.stringify(cost)}`,
      )
      .toEqual([]);
  }
});

it("up of existing hosts sends them no more commands than it did", async () => {
  // The budget is root's. For other users, each stream to the engine is a command too, and their number depends on timing.
  await using hosts = await openGivenHosts(["alpha", "beta"], "debian-13-docker", { isUniform: true });
  await using folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  const [alpha = "", beta = ""] = hosts.machines.map(keysOf);
  const text = `version: 1
name: first
provider: ssh
engine: { api: "off" }
groups:
  managers: { role: manager, hosts: { mg1: { ${alpha} } } }
  workers: { role: worker, hosts: { node1: { ${beta} } } }
`;
  await writeFile(path.join(folder.path, "cluster.yml"), text);
  for (const machine of hosts.machines) {
    await hosts.run(machine, "rm -rf /etc/docker/beltkit; systemctl enable --now docker");
    await hosts.run(machine, watchCommands({ typed: false }));
  }
  for (const most of [firstCommands, laterCommands]) {
    const up = await startBelt(folder.path, ["up", "--yes", "--json"], { env: { PATH: hosts.own.env["PATH"] ?? "" } })
      .ended;
    expect(endingOf(up), up.stderr).toBe(most === firstCommands ? "done" : "unchanged");
    for (const machine of hosts.machines) {
      const sent = commandsIn(await hosts.run(machine, "cat /var/log/commands; : >/var/log/commands")).slice(0, -1); // the last is this one
      expect(sent.length).toBeGreaterThan(0);
      expect(sent.length, sent.join("\n")).toBeLessThanOrEqual(most);
    }
  }
});

async function costOf(rig: Rig, machines: readonly Outside[], words: readonly string[]) {
  const calls = async () => (await Promise.all(machines.map((machine) => machine.script(engineLog)))).map(callsIn);
  const before = await calls();
  await Promise.all(machines.map((machine) => machine.script(": >/var/log/commands")));
  await using folder = await temporaryFolder();
  const trace = path.join(folder.path, "trace");
  // With -z, a call stays on one line even if another thread interrupts it.
  const traced = ["-f", "-z", "-qq", "-e", "trace=openat", "-o", trace, ...program, ...words];
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: path.join(folder.path, "trusted.pem") }; // read when TLS is loaded
  await execute("strace", traced, { cwd: path.dirname(path.dirname(rig.state)), env });
  const opens = await readFile(trace, "utf8");
  expect(opens, `belt ${words[0]} loads TLS`).not.toContain(env.NODE_EXTRA_CA_CERTS);
  const opened = opens.matchAll(/openat\([^"]+"[^"]+\/dist\/([^"]+\.js)".* = \d/g);
  const logs = await Promise.all(machines.map((machine) => machine.run("cat", "/var/log/commands")));
  const called = (await calls()).flatMap((all, index) => all.slice(before[index]?.length));
  return {
    files: new Set([...opened].map(([, file]) => file)).size,
    commands: Math.max(...logs.map((log) => commandsIn(log).length)),
    calls: called.length,
    called,
  };
}
