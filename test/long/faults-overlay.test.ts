import { expect, it } from "vitest";
import { strayLinksFile } from "../../src/core/hosts/steps/paths.ts";
import { must, on, patiently, postgres, pushPostgres } from "../support/database.ts";
import { openRig } from "../support/rig.ts";
import { typed } from "../support/typed.ts";

const file = "groups:\n  all: { role: manager, machines: mg1 }\n";
const serve = (name: string, id: number) =>
  `docker network create -d overlay -o com.docker.network.driver.overlay.vxlanid_list=${id} ${name}
docker service create -d --name ${name} --network ${name} --endpoint-mode dnsrr --no-resolve-image --stop-signal KILL ${postgres} sleep 1d`;

it("the printed fix removes a VXLAN link that keeps tasks out of their overlay, and spares the others", async () => {
  await using rig = await openRig("vx-left", file);
  await must(rig, "up --yes");
  await pushPostgres(rig);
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

it("tasks return to their overlay although the engine left its link on the host when it stopped", async () => {
  await using rig = await openRig("vx-stop", file);
  await must(rig, "up --yes");
  await pushPostgres(rig);
  const running = () => on(rig, "mg1", "docker ps -qf name=db");
  await on(rig, "mg1", serve("db", 5000));
  await expect.poll(running, patiently).not.toBe("");
  // The engine leaves it too rarely to wait for. Its name alone is in the way.
  await on(
    rig,
    "mg1",
    `link=vx-001388-$(docker network inspect -f '{{slice .Id 0 5}}' db)
ip link add vx-own type vxlan id 7 dstport 4790
mkdir -p /run/systemd/system/docker.service.d
printf '[Service]\\nExecStopPost=ip link add %s type vxlan id 5999 dstport 4789\\n' $link >/run/systemd/system/docker.service.d/leave.conf
systemctl daemon-reload`,
  );
  const survives = async (restart: () => Promise<unknown>) => {
    const task = await running();
    await restart();
    await expect.poll(running, patiently).not.toBeOneOf(["", task]);
    expect(await on(rig, "mg1", "ls /sys/class/net | grep ^vx-")).toBe("vx-own\n");
  };
  const asByOlderRelease = () => on(rig, "mg1", `rm ${strayLinksFile} && systemctl daemon-reload`);

  await survives(() => on(rig, "mg1", "systemctl restart docker"));
  await asByOlderRelease();
  await survives(() => must(rig, "restart mg1 --engine --yes"));
  await asByOlderRelease();
  await rig.describe(`engine: { daemon: { debug: true } }\n${file}`);
  await survives(() => must(rig, "up --yes"));
});

it("ready nodes outside of the routing mesh are named while a service uses it, and the fix brings them back", async () => {
  await using rig = await openRig("vx-mesh", `${file}  workers: { role: worker, machines: "node[1:2]" }\n`);
  await must(rig, "up --yes");
  await pushPostgres(rig);
  const id = (await on(rig, "mg1", "docker network inspect -f '{{slice .Id 0 5}}' ingress")).trim();
  for (const name of ["mg1", "node1"])
    await on(
      rig,
      name,
      `rm ${strayLinksFile} && systemctl daemon-reload
systemctl stop docker.socket docker
timeout 60 sh -c 'until ip link show vx-001000-${id} || ip link add vx-001000-${id} type vxlan id 4096 dstport 4789; do sleep 1; done'
systemctl start docker`,
    );
  await expect.poll(async () => (await rig.belt("status", "--check")).code, patiently).toBe(0);

  await on(
    rig,
    "mg1",
    `docker service create -q --name web -p 8080:80 --constraint node.hostname==node2 --no-resolve-image --stop-signal KILL ${postgres} sleep 1d`,
  );
  const checked = await rig.belt("status", "--check", "--json");
  const { conditions } = JSON.parse(checked.stdout);
  expect([checked.code, conditions]).toMatchObject([6, [{ code: "host.no-mesh", machines: ["mg1", "node1"] }]]);
  const missing = "the ingress network is missing on mg1,node1";
  expect((await rig.belt("doctor")).stdout).toMatch(new RegExp(`problem +overlay +${missing}`));
  expect(await must(rig, "recover --yes")).toContain(missing);

  await typed(rig, conditions[0].fix);
  for (const name of ["mg1", "node1"])
    await expect
      .poll(() => on(rig, name, "nsenter --net=/run/docker/netns/ingress_sbox ip -o address || :"), patiently)
      .toContain("inet 10.");
  await on(rig, "mg1", "docker node update --availability drain node1");
  // node2 takes a while to find its restarted manager.
  await expect
    .poll(() => on(rig, "mg1", "docker node inspect -f '{{.Status.State}}' node2"), patiently)
    .toContain("ready");
  await must(rig, "status --check");
});
