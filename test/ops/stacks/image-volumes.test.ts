import { expect, it } from "vitest";
import { lostWithTasks } from "../../../src/ops/stacks/compare/image-volumes.ts";

it("asks every node for an image's volume when an update has stopped halfway", async () => {
  const spec = { Name: "db", Mode: { Replicated: { Replicas: 2 } } };
  const users = [{ name: "db", isRunning: true, mount: { target: "/data" } }];
  const disks = {
    someTasks: async () => [{ mounts: [] }],
    data: async ({ hostname }) => (hostname === "old" ? [{ kind: "anonymous", name: "a", bytes: 1, users }] : []),
  };
  const runsOn = ["new", "old"].map((hostname) => ({ hostname, labels: {} }));
  const found = await lostWithTasks(disks, { name: "db", spec, before: spec, isReplaced: true, runsOn, serving: 0 });
  expect(found).toMatchObject([{ message: expect.stringMatching(/^db loses .* on old when/) }]);
});
