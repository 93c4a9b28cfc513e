import { rm } from "node:fs/promises";
import { limits } from "../checker/model.ts";
import type { Stage } from "../world/stage.ts";

interface Fault {
  /** Without them, the fault strikes in every world. */
  readonly topics?: readonly string[];
  /** A condition that must hold. */
  readonly needs?: string;
  /** The machine that it strikes, as in the lines of commands. */
  readonly on?: string;
  /** How long it takes to have its effect, in seconds. */
  readonly takes?: number;
  strike(machine, stage: Stage): unknown;
  /** Ends it, unless belt already has. A fault without this leaves its damage to the repair. */
  lift?(machine, stage: Stage): unknown;
  /** Whether it is over once it has struck. */
  readonly isBrief?: true;
}

const sh = (script: string) => (machine) => machine.isOn && machine.run("timeout", "60", "sh", "-c", script);
const signalEngine = (name: string) => `kill -${name} $(cat /run/docker.pid)`;
const byHand = (topic: string, script: string) => ({ topics: [topic], on: "{leader}", takes: 10, strike: sh(script) });

const squatter = `[Unit]
Before=haproxy.service
[Service]
ExecStart=socat TCP-LISTEN:80,fork,reuseaddr /dev/null
ExecStartPost=sleep 1
[Install]
WantedBy=multi-user.target`;

/** What happens to a cluster from outside. */
export const faults: Readonly<Record<string, Fault>> = {
  "power cut": { on: "{machine}", takes: 25, strike: ({ kill }) => kill(), lift: ({ start }) => start() },
  partition: { on: "{node}", takes: 25, strike: ({ link }) => link("down"), lift: ({ link }) => link("up") },
  "engine stopped": {
    on: "({node}|{busy})",
    takes: 25,
    strike: sh("systemctl stop docker.socket docker"),
    lift: sh("systemctl start docker"),
  },
  "engine frozen": { on: "{node}", takes: 25, strike: sh(signalEngine("STOP")), lift: sh(signalEngine("CONT")) },
  election: {
    needs: "three managers",
    on: "{leader}",
    takes: 10,
    isBrief: true,
    strike: sh(`${signalEngine("STOP")}; sleep 22; ${signalEngine("CONT")}`),
  },
  "nobody acts": { needs: "watcher", takes: limits.alert, isBrief: true, strike: () => {} },
  "machine destroyed": {
    topics: ["machines", "upkeep", "data"],
    needs: "provider",
    on: "{machine}",
    takes: 25,
    strike: ({ destroy }) => destroy(),
  },
  "sshd stopped": {
    topics: ["access", "machines", "rollouts"],
    on: "{machine}",
    strike: sh("systemctl stop ssh"),
    lift: sh("systemctl start ssh"),
  },
  "disk full": {
    topics: ["data", "upkeep", "stacks"],
    needs: "hosts",
    on: "{node}",
    takes: 10,
    strike: sh("cd /var/lib/docker; fallocate -l 1G filling; ! head -c 1G /dev/zero >>filling"),
    lift: ({ disk }) => rm(`${disk}/filling`, { force: true }),
  },
  "store stalls": {
    topics: ["data", "upkeep"],
    strike: (_, { servers }) => servers.s3.signal("SIGSTOP"),
    lift: (_, { servers }) => servers.s3.signal("SIGCONT"),
  },
  "api cannot start anew": {
    topics: ["stacks", "nodes", "rollouts", "machines"],
    strike: (_, { servers }) => (servers.dependency.isUp = false),
    lift: (_, { servers }) => (servers.dependency.isUp = true),
  },
  "HAProxy stopped": {
    needs: "balancer",
    on: "{balancer}",
    takes: 3,
    strike: sh("systemctl stop haproxy"),
    lift: sh("systemctl start haproxy"),
  },
  "port taken at the next boot": {
    topics: ["traffic"],
    needs: "provider",
    on: "{balancer}",
    strike: sh(`echo '${squatter}' >/etc/systemd/system/squatter.service; systemctl enable squatter`),
    lift: sh("systemctl disable --now squatter; systemctl reset-failed; systemctl start haproxy"),
  },
  "service updated by hand": byHand("stacks", "docker service update -d --no-resolve-image --env-add A=$$ shop_api"),
  "service removed by hand": byHand("stacks", "docker service rm shop_api"),
  "node drained by hand": byHand("nodes", "docker node update --availability drain $(uname -n)"),
  "node left by hand": { ...byHand("nodes", "docker swarm leave"), on: "{worker}", takes: 25 },
  "daemon.json deleted": { ...byHand("rollouts", "rm /etc/docker/daemon.json"), on: "{node}", takes: 0 },
};
