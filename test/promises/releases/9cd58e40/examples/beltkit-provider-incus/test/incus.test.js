import assert from "node:assert/strict";
import { test } from "node:test";
import { machineRequest, providerConformance, providerContext } from "beltkit/conformance";
import incus from "../index.js";
import { openFake } from "./fake.js";

const signal = AbortSignal.timeout(60_000);
const openOn = ({ run }) => incus.open({ ...providerContext({ env: {}, speed: 100 }), run });

const fake = openFake();
const suite = providerConformance({
  plugin: incus,
  open: () => openOn(fake),
  request: (clusterId, name) => machineRequest({ clusterId, name }),
  unknownSize: "huge",
  changes: () => fake.ledger.length,
  loseNextReply: fake.loseNextReply,
  patience: { pollMs: 10, deadlineMs: 30_000 },
});
for (const one of suite.cases)
  test(one.name, async (t) => {
    const result = await one.run();
    if (result.kind === "skipped") t.skip(result.reason);
  });
test("leaves no instance", async () => {
  await suite[Symbol.asyncDispose]();
  assert.deepEqual(fake.left(), []);
});

test("says what is missing where there is no incus", async () => {
  const run = async () => {
    throw new Error("cannot run incus");
  };
  const [problem] = await (await openOn({ run })).check({ requests: [] }, signal);
  assert.deepEqual(problem, {
    message: "the command incus is not installed",
    hint: "Install it: apt-get install incus",
  });
});

test("sends keys by stdin, and takes the machine's address for no bridge of its engine's", async () => {
  const seen = [];
  const { run } = openFake({ addressMs: 0 });
  const provider = await openOn({ run: (argv, options) => seen.push(argv.join(" ")) && run(argv, options) });
  const request = machineRequest({ clusterId: "c1", name: "a", size: "4cpu-8gb" });
  const [{ machine }] = await provider.create([request], signal);
  assert.equal(machine.privateAddress, "10.77.0.2");
  assert.doesNotMatch(seen.join("\n"), /KEY|ssh-/);
});
