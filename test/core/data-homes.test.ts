import { expect, it } from "vitest";
import { dataNote, dataOfLabel, servicesAtHome } from "../../src/core/data/homes.ts";

const db = { id: "s1", name: "db", mounts: [{ type: "volume", source: "pgdata", target: "/data" }] };

it.each([
  ["starting", ["db"]],
  ["running", []],
])("a node found without data while its task was %s is the home of %j", (state, expected) => {
  const node = { id: "n1", availability: "active", labels: {} };
  const work = (now) => ({ services: [db], history: [{ nodeId: "n1", serviceId: "s1", state: now }] });
  const noted = { ...node, labels: { [dataOfLabel]: dataNote([], node, work(state)) } };
  expect(servicesAtHome(noted, work("running")).map(({ name }) => name)).toEqual(expected);
});
