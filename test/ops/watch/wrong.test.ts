import { expect, it } from "vitest";
import { conditionOf } from "../../../src/ops/doctor/condition.ts";
import { Timers } from "../../../src/ops/watch/timers.ts";
import { wrongIn } from "../../../src/ops/watch/wrong.ts";
import { belt, problem, unknown, warning } from "../../../src/util/finding.ts";

function round(timers, nowMs, findings) {
  timers.advance(nowMs);
  const decision = { alerts: new Map(), watched: [], due: [], lasting: [] };
  return wrongIn(decision, { health: findings.map(conditionOf), more: [], lasting: [] }, timers);
}

/** What is wrong in rounds that are a minute apart, each with these findings. */
function rounds(...all) {
  const timers = new Timers();
  return all.map((findings, minute) => round(timers, minute * 60_000, findings));
}

const stopped = problem("balancer.proxy-stopped", ["lb1"], "stopped", belt("up"));
const failing = (names, kind = problem) => kind("balancer.check-fails", names, "fails", belt("docker service ls"));

it("a balancer's outage is alerted after two minutes and stays open, while its cause and its targets change", () => {
  const [, early, due, changed, over] = rounds(
    [stopped],
    [failing(["a", "b"])],
    [failing(["a"])],
    [failing(["b"])],
    [],
  );
  expect([early, due].map(({ conditions }) => conditions.size)).toEqual([0, 1]);
  const [key] = due.conditions.keys();
  expect([changed.lasts(key), over.lasts(key)]).toEqual([true, false]);
});

it.for([
  ["services", problem("services.short", "api", "api runs 0 of 1 tasks", belt("docker service ps api"))],
  ["balancer", failing(["a"])],
  ["dns", problem("dns.missing", "www", "www has no DNS record", belt("up"))],
])("a round in which the state of the %s is unknown neither delays nor ends an alert", ([name, found]) => {
  const unseen = unknown(`${name}.unknown`, name, "no answer");
  const [, , due, unsure, over] = rounds([found], [unseen], [found], [unseen], []);
  expect(due.conditions.size).toBe(1);
  const [key] = due.conditions.keys();
  expect([unsure.lasts(key), over.lasts(key)]).toEqual([true, name === "services"]);
});

it("a service's alert ends only once the service has been well for a minute without a break", () => {
  const short = problem("services.short", "api", "api runs 0 of 1 tasks", belt("docker service ps api"));
  const timers = new Timers();
  const [key] = round(timers, 0, [short]).urgent;
  const lasts = [[], [], [short], [], [], []].map((findings, index) =>
    round(timers, (index + 1) * 30_000, findings).lasts(key),
  );
  expect(lasts).toEqual([true, true, true, true, true, false]);
});

it("what a rollout does to one of the balancer's machines or targets is not urgent", () => {
  const all = rounds([failing(["a"])], [failing(["a"], warning)], [stopped]);
  expect(all.map(({ urgent }) => urgent.size)).toEqual([1, 0, 0]);
});
