import { expect, it } from "vitest";
import { knownAs } from "./known.ts";
import { defects, disagreement, overtime } from "./model.ts";
import { rules, violationsAt } from "./rules.ts";

/** A history without a fault. Each entry begins 100 s after the one before. */
function soundHistory() {
  const lines = {
    deploy: "stack deploy -c stack.yml shop",
    add: "access add intern",
    backup: "volume backup",
    rm: "access rm intern",
    evacuate: "evacuate node2",
    restore: "volume restore shop_data --replace",
    up: "up",
    end: undefined,
  };
  const machine = (hostname, role) => ({ hostname, node: `ready active ${role}` });
  const probe = (at) => ({
    at,
    answers: { web: ["node1", "node2"], api: ["node2"], db: ["node1"], lb1: ["lb1"], "dns www": ["lb1"] },
    machines: {
      mg1: machine("oak", "leader"),
      node1: machine("elm", "worker"),
      node2: machine("ash", "worker"),
      lb1: { hostname: "fir" },
    },
    services: { web: [], api: ["RELEASE=1"], db: [] },
    missingRows: [],
    state: { "service shop_api": "1" },
  });
  const command = (line, at) => ({ line, at, end: at + 1, code: 0, output: "", advice: [] });
  const entries = Object.entries(lines).map(([name, line], index) => {
    const at = 100 * index;
    const check = (late) => ({ ...command("status --check", at + late), complaints: [], probe: probe(at + late) });
    return {
      step: line ? { line } : { repair: true },
      troubles: [],
      before: probe(at),
      dryRun: line && { ...command(`${line} --dry-run`, at), after: probe(at + 1) },
      command: line && command(line, at + 2),
      after: probe(at + 20),
      ...(name === "up" && { isRepairing: true, planBefore: command("plan", at), planAfter: command("plan", at + 21) }),
      checks: [check(30), check(80)],
      logins: { intern: { mg1: name === "add" || name === "backup" } },
      leaks: [],
    };
  });
  const migrations = [{ release: "1", at: 3, end: 5 }];
  const rest = { alerts: [], emptyDatabase: [], secrets: { hunter2: "the password" } };
  const byName = Object.fromEntries(Object.keys(lines).map((name, index) => [name, entries[index]]));
  return { world: { features: ["watcher"] }, entries, migrations, ...rest, ...byName };
}

const silence = (service, ...probes) => probes.map((probe) => (probe.answers[service] = []));
const longOutage = (h) => silence("db", ...[h.add, h.backup, h.rm].flatMap(({ before, after }) => [before, after]));
const complain = ({ checks }, about) => checks.map((check) => Object.assign(check, { code: 6, complaints: [about] }));
const alert = (h, at, state, key = "machine node1", condition = "") => h.alerts.push({ at, state, key, condition });
const advised = (entry) => Object.assign(entry, { step: { ...entry.step, advice: 0 } });
const warnOf = (h, node) => (h.restore.command.output = `shop_db was last seen running on ${node}, which is down`);
const leaveDown = (h) => (h.end.after.machines.node2.node = "down active worker");

/** The rule, what it must say, how the history is doctored, and a circumstance that makes the same history sound again. */
// biome-ignore format: a table
const cases = [
  [1, "api answered before", (h) => silence("api", h.evacuate.after), (h) => (h.evacuate.command.code = 1)],
  [1, "api answered before", (h) => silence("api", h.evacuate.after), (h) => (h.evacuate.command.line = "stop node2")],
  [1, "db answered before", (h) => [silence("db", h.up.after), Object.assign(h.up.after.machines.node1, { node: "ready drain worker" })], (h) => (h.up.before.machines.node1.node = "down drain worker")],
  [1, "db answered before", (h) => [silence("db", h.evacuate.after), Object.assign(h.evacuate.command, { line: "rm node1 --copy-volumes" })], (h) => (h.world.data = "disk")],
  [1, "db answered before", (h) => [silence("db", h.deploy.after), h.deploy.troubles.push("disk full @ node2")], (h) => h.deploy.troubles.push("disk full @ node1")],
  [1, "db answered before", (h) => [silence("db", h.deploy.after), h.deploy.troubles.push("disk full @ node1"), delete h.deploy.after.missingRows], (h) => (h.deploy.after.missingRows = [])],
  [1, "dns www answered before", (h) => [silence("dns www", h.evacuate.after), Object.assign(h.evacuate.command, { line: "rm node2 --copy-volumes" })], (h) => (h.evacuate.command.line = "rm lb1 --copy-volumes")],
  [1, "lb1 answered before", (h) => silence("lb1", h.up.after), (h) => (h.up.step.meanwhile = { fault: "power cut" })],
  [2, "1 acknowledged rows", (h) => h.evacuate.after.missingRows.push(350), (h) => (h.evacuate.command.line += " --allow-data-loss")],
  [2, "1 acknowledged rows", (h) => [h.up.after.missingRows.push(550), warnOf(h, "node2")], (h) => warnOf(h, "node1")],
  [2, "1 acknowledged rows", (h) => [h.end.after.missingRows.push(650), warnOf(h, "node1"), h.up.after.answers.db.fill("node2")], (h) => h.up.after.answers.db.fill("node1")],
  [2, "1 acknowledged rows", (h) => [h.up.after.missingRows.push(150, 550), warnOf(h, "node1")], (h) => h.up.after.missingRows.shift()],
  [2, "empty database", (h) => h.emptyDatabase.push(310), (h) => (h.rm.step.meanwhile = { fault: "machine destroyed", machine: "node1" })],
  [3, "lacks 1 older rows", (h) => h.restore.after.missingRows.push(150, 250), (h) => h.restore.after.missingRows.shift()],
  [3, "cannot be restored", (h) => (h.restore.command.code = 1), (h) => h.restore.troubles.push("store stalls")],
  [3, "cannot be restored", ({ restore }) => [restore.dryRun, restore.command].map((one) => Object.assign(one, { code: 2, advice: Array(2).fill({ line: "volume restore", unknown: [] }) })), (h) => (h.backup.command.output = "node1: backed up shop_data (1 B)\nnode2: backed up shop_data (1 B)")],
  [4, "ran again", (h) => h.migrations.push({ release: "1", at: 410, end: 412 }), (h) => (h.migrations[1].release = "2")],
  [4, "at the same time", (h) => h.migrations.push({ release: "2", at: 4, end: 8 }), (h) => (h.migrations[1].at = 6)],
  [4, "without its migration", (h) => h.migrations.pop(), (h) => (h.deploy.command.code = 1)],
  [5, "intern logs in", (h) => (h.up.logins.intern.mg1 = true), (h) => (h.rm.command.code = 3)],
  [5, "is refused", (h) => (h.backup.logins.intern.mg1 = false), (h) => (h.add.command.code = 1)],
  [5, "is refused", (h) => [Object.assign(h.backup.logins.intern, { mg1: false }), Object.assign(h.backup.command, { line: "restore backups" })], (h) => (h.backup.command.output = "After the restore, the key of intern (SHA256:x) opens node1")],
  [6, "finds nothing, but lb1", (h) => silence("lb1", ...h.rm.checks.map(({ probe }) => probe)), (h) => complain(h.rm, "balancer")],
  [6, "exits with 6 (nodes)", (h) => complain(h.rm, "nodes"), (h) => (h.rm.checks[1].at = 340)],
  [6, "no alert is open", longOutage, (h) => [alert(h, 250, "begins"), alert(h, 400, "ends")]],
  [6, "is open, but", (h) => alert(h, 10, "begins"), (h) => alert(h, 150, "ends")],
  [6, '"services 1" is open', (h) => [alert(h, 10, "begins", "services 1"), alert(h, 250, "ends", "services 1")], (h) => h.add.after.services.web.push("CMD-SHELL false")],
  [6, '"machine node2" is open', (h) => alert(h, 10, "begins", "machine node2", "the attempt to start node2 failed: no container runs on node2"), (h) => alert(h, 450, "ends", "machine node2")],
  [6, '"flapping node1" is open', (h) => alert(h, 10, "begins", "flapping node1"), (h) => alert(h, 650, "ends", "flapping node1")],
  [7, "a dry run changed", (h) => (h.rm.dryRun.after.state.volumes = "2"), (h) => h.rm.troubles.push("power cut")],
  [7, "its dry run passes", (h) => (h.evacuate.command.code = 4), (h) => (h.evacuate.dryRun.code = 4)],
  [7, "its dry run refuses", (h) => (h.evacuate.dryRun.code = 4), (h) => (h.evacuate.command.code = 4)],
  [7, "its dry run refuses", (h) => (h.rm.dryRun.code = 4), (h) => (h.rm.dryRun.output = "swarm  belt watch  root on oak  3646  alive\n")],
  [7, "the plan was empty", (h) => (h.up.after.state.volumes = "2"), (h) => (h.up.planBefore.code = 10)],
  [7, "plan exits with 10", (h) => (h.up.planAfter.code = 10)],
  [7, "too small", (h) => (h.up.after.smallDisks = ["node1"])],
  [7, "names no machine", (h) => silence("dns admin", h.up.after)],
  [8, 'know "--soon"', (h) => h.up.command.advice.push({ line: "up --soon", unknown: ["--soon"] })],
  [8, 'know "elm"', (h) => h.up.command.advice.push({ line: "evacuate elm", unknown: [] }), (h) => (h.up.command.advice[0].line = "docker node ps elm")],
  [8, "rejects its own advice", (h) => (advised(h.evacuate).command.code = 2)],
  [8, "rejects its own advice", (h) => Object.assign(advised(h.evacuate).command, { code: 2, output: "belt: cluster.yml has one problem\nnext: Set dns.zone.\n" }), (h) => [Object.assign(h.rm.checks[1], { output: "  fix: Set dns.zone.\n" }), delete h.evacuate.dryRun]],
  [8, "rejects its own advice", (h) => [advised(h.evacuate).dryRun, h.evacuate.command].map((one) => Object.assign(one, { line: "stack rollback shop", code: 2 })), (h) => h.evacuate.command.advice.push({ line: "docker service rm shop_api", unknown: [] })],
  [8, "advises itself", (h) => Object.assign(advised(h.up).command, { code: 3, advice: [{ line: "up", unknown: [] }] }), (h) => h.up.troubles.push("partition")],
  [8, "did not heal", (h) => [leaveDown(h), advised(h.up)], (h) => (h.end.checks[1].output = "By hand: plug it in")],
  [9, "did not end", (h) => (h.backup.command.end += 400)],
  [9, "within 390 s", (h) => Object.assign(h.backup.command, { end: h.backup.command.end + 400, extra: 30 })],
  [9, "node2 is out of service", leaveDown],
  [10, "the password in the output", (h) => (h.up.command.output = "with hunter2")],
  [10, "in first/journal", (h) => h.up.leaks.push("the password in first/journal")],
];

const judge = (history) => history.entries.flatMap((_, index) => violationsAt(history, index));

it("finds nothing in a sound history", () => {
  expect(judge(soundHistory())).toEqual([]);
});

it("misses a balancer that the cluster file has, and that was removed", () => {
  expect(defects({ ...soundHistory().entries[0].after, balancers: 2 })).toEqual(["lb2 is out of service"]);
});

it("misses a worker that serves, but gets no connections from the balancer", () => {
  expect(defects({ ...soundHistory().entries[0].after, withheld: ["node1"] })).toEqual(["node1 is out of service"]);
});

it("misses mg1 only while the cluster file names it", () => {
  const { after } = soundHistory().entries[0];
  const { mg1: mg2, ...others } = after.machines;
  const scaledIn = { ...after, machines: { mg2, ...others } };
  expect(defects({ ...scaledIn, managers: ["mg2"] })).toEqual([]);
  expect(defects({ ...scaledIn, managers: ["mg1", "mg2"] })).toEqual(["mg1 is out of service"]);
});

it("lets the status miss a manager only while the cluster file names it", () => {
  const { after } = soundHistory().entries[0];
  const verdict = (managers) => disagreement({ code: 6, complaints: ["nodes"], probe: { ...after, managers } }, []);
  expect(verdict(["mg1", "mg2"])).toBeUndefined();
  expect(verdict(["mg1"])).toContain("the cluster is whole");
});

it("has a doctored history for each rule", () => {
  expect(new Set(cases.map(([rule]) => rule)).size).toBe(Object.keys(rules).length);
});

it.for(cases)("rule %i reports: %s", ([rule, what, doctor, excuse]) => {
  const history = soundHistory();
  doctor(history);
  const found = judge(history).filter((violation) => violation.rule === rule);
  expect(found).toMatchObject([{ what: expect.stringContaining(what) }]);
  expect(knownAs(found[0], history)).toBeUndefined();
  if (!excuse) return;
  excuse(history);
  expect(judge(history)).toEqual([]);
});

it.each([
  ["still waiting (304 s of at most 316 s): shop_api runs 0 of 1 tasks\n", 72],
  ["still waiting (304 s of at most 316 s): shop_api runs 0 of 1 tasks\nnode1: restarted\n", 0],
  ["still waiting (304 s of at most 316 s): shop_api runs 0 of 1 tasks\nnode2: failed at power: node2 is back\n", 60],
  ["still waiting (8 s of at most 316 s): shop_api runs 0 of 1 tasks\nnode2: failed at power: node2 is back\n", 0],
  ["still waiting (320 s of at most 316 s): shop_api runs 0 of 1 tasks\n", 0],
  ["still waiting (8 s of at most 3600 s): node1\n", 0],
  ["still waiting (354.3 s): for node1\n", 0],
])("a command that has printed %j at its limit gets %i s more", (output, seconds) => {
  expect(overtime(output)).toBe(seconds);
});
