import { describe, expect, it } from "vitest";
import { goalOf } from "../../../src/swarm/api/goal.ts";
import { isShort, judgeAll, lackingSince, lackText } from "../../../src/swarm/tasks/judge.ts";
import { readyNode } from "../../support/swarm/api.ts";

const policy = (Condition: string, more = {}) => ({ TaskTemplate: { RestartPolicy: { Condition, ...more } } });
const replicas = (Replicas: number) => ({ Mode: { Replicated: { Replicas } } });
const [once, onFailure] = [policy("none"), policy("on-failure")];
const withPort = { ...once, EndpointSpec: { Ports: [{}] } };
const [global, job] = [{ Mode: { Global: {} } }, { Mode: { ReplicatedJob: { TotalCompletions: 1 } } }];

/** A task is `SLOT DESIRED STATE [ENDING or ERROR]`, and runs on nSLOT. n3 has left the swarm, n4 is down, and n5 is drained. */
function judged(spec: object, lines: readonly string[], update = "") {
  const goal = goalOf({ spec, update, jobIteration: 0 });
  const tasks = lines.map((line, atMs) => {
    const [slot, desiredState, state, ...rest] = line.split(" ");
    const more = rest.join(" ");
    const [ending, error] = /finished|stopped|interrupted|unknown/.test(more) ? [more, ""] : ["", more];
    const place = { slot: goal.isGlobal ? 0 : Number(slot), nodeId: `n${slot}` };
    const isEnding = desiredState === "shutdown";
    return { ...place, id: `t${atMs}`, serviceId: "web", atMs, desiredState, isEnding, state, error, ending };
  });
  const labels = { "belt.endings": tasks.map(({ id, ending }) => `${id}:${ending}`).join() };
  const node = (id: string, change = {}) => ({ ...readyNode(id, id, "worker"), labels, ...change });
  const nodes = [node("n1"), node("n2"), node("n4", { status: "down" }), node("n5", { availability: "drain" })];
  return judgeAll({ services: [{ id: "web", name: "web", goal }], tasks, nodes })[0];
}

it.each([
  ["node.id==n1", "scheduling constraints not satisfied on 2 nodes; 1 node not available for new tasks", true],
  ["node.id==n5", "scheduling constraints not satisfied on 2 nodes; 2 nodes not available for new tasks", false],
  ["node.id==n1", "insufficient resources on 1 node; 2 nodes not available for new tasks", false],
  ["node.platform.arch==arm64", "scheduling constraints not satisfied on 2 nodes", false],
])("a task with %s that is pending for %s is overlooked: %s", (constraint, why, isOverlooked) => {
  const spec = { TaskTemplate: { Placement: { Constraints: [constraint] } } };
  expect(judged(spec, [`1 running pending no suitable node (${why})`])).toMatchObject({ isOverlooked });
});

describe("the verdict", () => {
  const ended = "1 shutdown complete";
  const runs = "1 running running";

  it.each([
    ["no replicas", replicas(0), [], "done 0/0"],
    ["one of two", replicas(2), [runs], "starting 1/2 short"],
    ["a failure in a slot that was scaled away", {}, [runs, "2 shutdown failed"], "done 1/1"],
    ["a task on a node that is down", {}, ["4 running running"], "starting 0/1 short"],
    ["a task that waits for its health check", {}, ["1 running starting"], "starting 0/1 short"],
    ["a service that ends", {}, [ended, "1 ready ready"], "starting 0/1 short"],
    ["a server without attempts left", policy("any", { MaxAttempts: 1 }), [`${ended} finished`], "stuck 0/1 short"],
    ["a finished one-shot", once, [`${ended} finished`], "done 1/1"],
    ["a failed one-shot", once, ["1 shutdown failed"], "stuck 0/1 short"],
    ["a server that was stopped", onFailure, [`${ended} stopped`], "stuck 0/1 short"],
    ["a server that belt interrupted", onFailure, [`${ended} interrupted`], "stuck 0/1 short"],
    ["a server that was drained", once, ["5 shutdown shutdown"], "stuck 0/1 short"],
    ["a server that was lost with its node", once, ["4 shutdown running"], "stuck 0/1 short"],
    ["an ending that nobody knows", onFailure, [`${ended} unknown`], "unclear 0/1"],
    ["that of a stated one-shot", { ...once, Labels: { "belt.kind": "one-shot" } }, [ended], "done 1/1"],
    ["that of a stated server", { ...once, Labels: { "belt.kind": "server" } }, [ended], "stuck 0/1 short"],
    ["that of a service with a port", withPort, [`${ended} unknown`], "stuck 0/1 short"],
    ["a finished one-shot with a port", withPort, [`${ended} finished`], "done 1/1"],
    ["a job with two tasks at once", job, ["1 complete running", "1 complete running"], "overrun 0/1"],
    ["a job that completed twice", job, ["1 complete complete", "1 complete complete"], "overrun 1/1"],
    ["a job whose second task failed", job, ["1 complete complete", "1 shutdown failed"], "overrun 0/1"],
    ["a global one that crashes on a node", global, [runs, "2 shutdown failed", "2 ready ready"], "starting 1/2 short"],
    ["a global one beside closed nodes", global, [runs, "3 shutdown failed", "4 running running"], "done 1/1"],
    [
      "a global one stopped on a node",
      { ...global, ...once },
      [runs, "2 shutdown complete stopped"],
      "stuck 1/2 short",
    ],
    ["a global one that fits nowhere", global, [], "unplaced 0/0"],
    ["a running job", job, ["1 complete running"], "starting 0/1"],
    ["a job that passed its second try", job, ["1 shutdown failed", "1 complete complete"], "done 1/1"],
  ])("on %s", (_, spec, lines, expected) => {
    const verdict = judged(spec, lines);
    expect(`${verdict.state} ${verdict.ready}/${verdict.desired}${isShort(verdict) ? " short" : ""}`).toBe(expected);
  });

  it.each([
    ["goes on", {}, "updating", [runs], "starting"],
    ["is paused beside old tasks", {}, "paused", [runs, "1 shutdown failed"], "stuck"],
    ["was rolled back long ago", {}, "rollback_completed", [runs, "1 shutdown failed"], "done"],
    ["has a new task without a node", {}, "updating", [runs, "1 running pending no"], "unplaced"],
    ["is paused because a one-shot has finished", once, "paused", [`${ended} finished`], "done"],
  ])("on an update that %s", (_, spec, update, lines, state) => {
    expect(judged(spec, lines, update)).toMatchObject({ state, ready: 1 });
  });

  it("does not blame a new task for the port that its predecessor waited for", () => {
    expect(judged({}, ["1 shutdown pending port in use", "1 running starting"]).reason).toBe("its task is starting");
  });

  it("gives the error of the task before the one that waits", () => {
    expect(judged({}, ["1 shutdown failed old", "1 shutdown failed new", "1 ready ready"]).reason).toBe("new");
  });
});

it("misses the tasks that ran before, unless they have finished or were scaled away", () => {
  const lacks = (spec: object, ...lines: string[]) =>
    lackText(lackingSince(new Map([["web", 2]]), [judged(spec, lines)]));
  expect(lacks(replicas(2), "1 running running")).toBe("web runs 1 of 2 tasks");
  expect(lacks(global, "1 running running")).toBe("web runs 1 of 2 tasks");
  expect(lacks(replicas(1), "1 running running")).toBe("");
  expect(lacks({ ...replicas(2), ...once }, "1 running running", "2 shutdown complete finished")).toBe("");
  expect(lacks(job)).toBe("");
});
