import { expect, it } from "vitest";
import { endingOf, openRig } from "../support/rig.ts";

const image = "localhost:1/shell";
const patiently = { timeout: 90_000, interval: 1000 };

it("belt status --check names the services that are short of tasks on real engines, and no others", async () => {
  const groups =
    "groups:\n  managers: { role: manager, machines: mg1 }\n  workers: { role: worker, machines: node1 }\n";
  await using rig = await openRig("health", groups);
  expect(endingOf(await rig.up())).toBe("done");
  const [manager, worker] = [await rig.machine("mg1"), await rig.machine("node1")];
  for (const machine of [manager, worker])
    await machine.script(
      `tar -chf - /bin/sh /bin/sleep $(ldd /bin/sh /bin/sleep | grep -o '/[^ ]*lib[^ ]*' | sort -u) 2>/dev/null | docker import - ${image}`,
    );
  const create = (name, options, command) =>
    manager.script(
      `docker service create -d --no-resolve-image --name ${name} ${options} ${image} /bin/sh -c '${command}'`,
    );
  const check = async () => {
    const { code, stdout } = await rig.belt("status", "--check", "--json");
    return [
      code,
      ...JSON.parse(stdout)
        .conditions.map(({ what }) => what)
        .sort(),
    ];
  };

  await create("pinned", "--constraint node.hostname==node1", "exec /bin/sleep 600");
  await create("once", "--restart-condition none", "exit 0");
  await create("job", "--mode replicated-job", "exit 0");
  await create("none", "--replicas 0", "exit 1");
  await create("everywhere", "--mode global", "exec /bin/sleep 600");
  await expect.poll(check, patiently).toEqual([0]);

  await create("crashing", "--mode global -e 'AT={{.Node.Hostname}}'", "[ $AT = mg1 ] && exec /bin/sleep 600; exit 3");
  await create("large", "--reserve-cpu 4000", "exit 0");
  await expect
    .poll(check, patiently)
    .toEqual([
      6,
      "service crashing runs 1 of 2 tasks: task: non-zero exit (3)",
      "service large runs 0 of 1 tasks: no node fits: no room for its reservation of 4000 CPUs on 2 nodes",
    ]);
  expect((await rig.belt("status")).code).toBe(0);

  await manager.script("docker service rm crashing large");
  await worker.script("systemctl kill --signal=STOP docker");
  await expect
    .poll(check, patiently)
    .toEqual([
      6,
      expect.stringMatching(/^service pinned runs 0 of 1 tasks: no suitable node/),
      expect.stringMatching(/^the engine on node1 does not answer .*: its process was paused by a signal$/),
    ]);
});
