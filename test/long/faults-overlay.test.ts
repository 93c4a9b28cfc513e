import { expect, it } from "vitest";
import { must, on, patiently, postgres, pushPostgres } from "../support/database.ts";
import { openRig } from "../support/rig.ts";
import { typed } from "../support/typed.ts";

it("the printed fix removes a VXLAN link that keeps tasks out of their overlay, and spares the others", async () => {
  await using rig = await openRig("vx-left", "groups:\n  all: { role: manager, machines: mg1 }\n");
  await must(rig, "up --yes");
  await pushPostgres(rig);
  const serve = (name: string, id: number) =>
    `docker network create -d overlay -o com.docker.network.driver.overlay.vxlanid_list=${id} ${name}
docker service create -d --name ${name} --network ${name} --endpoint-mode dnsrr --no-resolve-image --stop-signal KILL ${postgres} sleep 1d`;
  const running = (name: string) => on(rig, "mg1", `docker ps -qf name=${name}`);
  await on(rig, "mg1", serve("well", 5000));
  await expect.poll(() => running("well"), patiently).not.toBe("");
  const task = await running("well");
  await on(rig, "mg1", `ip link add vx-001389-abcde type vxlan id 5001 dstport 4789 proxy\n${serve("stuck", 5001)}`);

  const advice = async () => {
    const { stdout, stderr } = await rig.belt("status", "--check");
    return /remove it: (belt ssh .*)/.exec(stdout + stderr)?.[1];
  };
  await expect.poll(advice, patiently).toBeDefined();
  await typed(rig, await advice());
  await expect.poll(() => running("stuck"), patiently).not.toBe("");
  expect(await running("well")).toBe(task);
  await must(rig, "status --check");
});
