import { expect, it } from "vitest";
import { lastLog } from "../../../../src/core/hosts/engine/engine-log.ts";

const info = 'time="2026-12-24T18:54:00.32Z" level=info msg="Starting up"';

/** The engine's own words when the Raft log of a manager is empty. */
const panic = `${info}
panic: cannot use none as id
goroutine 236 [running]:
github.com/docker/docker/vendor/go.etcd.io/etcd/raft/v3.newRaft(0xc000b6ea00)
	github.com/docker/docker/vendor/go.etcd.io/etcd/raft/v3/raft.go:320 +0xa9a
github.com/docker/docker/vendor/github.com/moby/swarmkit/v2/manager/state/raft.(*Node).JoinAndStart(0xc000a16f08, {0x5559b6ed8958?, 0xc000b08dc0?})
	github.com/docker/docker/vendor/github.com/moby/swarmkit/v2/manager/state/raft/raft.go:421 +0x7b6
created by github.com/docker/docker/vendor/github.com/moby/swarmkit/v2/node.(*Node).runManager in goroutine 229
	github.com/docker/docker/vendor/github.com/moby/swarmkit/v2/node/node.go:1035 +0x533`;

const logged = `time="2026-12-24T18:54:00.32Z" level=panic msg="tocommit(19) is out of range [lastIndex(0)]" module=raft
panic: (*logrus.Entry) 0xc0005d0000

${panic.split("\n").slice(2).join("\n")}`;

const fatal = (message: string): string => `time="2026-12-24T18:55:01.72Z" level=fatal msg="${message}"`;

it.each([
  ["a panic of the swarm's code", panic, "panic: cannot use none as id", true],
  ["the same after each restart", `${panic}\n${panic}`, "panic: cannot use none as id", true],
  ["a panic that is logged before", logged, "tocommit(19) is out of range [lastIndex(0)]", true],
  ["a panic of other code", "panic: no disk\nmain.main()\n\t/src/main.go:7 +0x1", "panic: no disk", false],
  [
    "a state that is no JSON",
    `${fatal("Error starting cluster component: invalid character 'g'")}\n${fatal("Error starting cluster component: invalid character 'g'")}`,
    "Error starting cluster component: invalid character 'g'",
    true,
  ],
  ["an earlier panic", `${panic}\nfailed to start daemon: no disk`, "failed to start daemon: no disk", false],
  [
    "entries with an error",
    'time="2026-12-24T18:54:00.32Z" level=error msg="no \\"start\\"" error="disk full" module=x',
    'no "start": disk full',
    false,
  ],
  ["nothing that tells", info, "no output", false],
])("an engine's last words: %s", (_, log, text, isAboutSwarm) => {
  expect(lastLog(log)).toMatchObject({ text, isAboutSwarm });
});

it("blames neither a warning nor an error that the engine has survived", () => {
  const [warning, error] = ["warning", "error"].map((level) => `time="…" level=${level} msg="no DNS"`);
  const [killed, exited] = ["docker.service was killed by SIGSEGV", "docker.service exited with code 1"];
  expect(lastLog(`${error}\nended: ${killed}`).text).toBe(killed);
  expect(lastLog(`${warning}\nended: ${exited}`).text).toBe(exited);
  expect(lastLog(`${error}\nno bridge\nended: ${exited}`).text).toBe("no bridge");
});

it.each([
  ["panic: page 3 already freed\ngo.etcd.io/bbolt.Open()\ngithub.com/moby/swarmkit/v2/agent.PutTask()", "tasks"],
  ["failed to start daemon: error while opening volume store metadata database: invalid database", "volumes"],
  ["failed to start daemon: Couldn't create reference store repository: EOF", "images"],
  ["failed to start daemon: Error initializing network controller: iptables not found", undefined],
  ["failed to open database file /var/lib/docker/buildkit/cache.db: timeout", undefined],
  [panic, undefined],
])("finds the damaged store, if there is one (%#)", (log, store) => {
  expect(lastLog(log).damaged).toBe(store);
});
