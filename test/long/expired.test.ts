import { expect, it } from "vitest";
import { endingOf, managersAndWorkers, openRig, type Rig } from "../support/rig.ts";
import { createIdle, docker, loadIdleImage, nodeOf, untilRunning } from "../support/swarm-content.ts";
import { briefly, typed } from "../support/typed.ts";

/** Gives the swarm a CA whose key the test has. */
async function ownAuthority(rig: Rig): Promise<void> {
  await (await rig.machine("mg1")).script(`cd /root
    openssl ecparam -name prime256v1 -genkey -noout -out ca.key
    openssl req -x509 -new -key ca.key -subj /CN=own -days 3650 -addext keyUsage=critical,keyCertSign,cRLSign -out ca.crt
    docker swarm ca --rotate --quiet --ca-cert ca.crt --ca-key ca.key`);
}

/** Stops the engines, signs their certificates anew with a life of no time, and starts them after its end. */
async function expire(rig: Rig, names: readonly string[]): Promise<void> {
  const authority = await (await rig.machine("mg1")).script("cat /root/ca.crt /root/ca.key");
  const machines = await Promise.all(names.map((name) => rig.machine(name)));
  const sign = `systemctl stop docker.socket docker.service
    cd /var/lib/docker/swarm/certificates
    echo '${authority}' >/root/ca.pem
    openssl x509 -in swarm-node.crt -CA /root/ca.pem -days 0 -out /root/short.crt
    cp /root/short.crt swarm-node.crt
    while openssl x509 -in swarm-node.crt -noout -checkend 0; do sleep 1; done; sleep 1`;
  await Promise.all(machines.map((machine) => machine.script(sign)));
  await Promise.all(machines.map((machine) => machine.script("systemctl reset-failed; systemctl start docker")));
}

it("recovers the only manager and its worker, whose certificates have expired, also with autolock", async () => {
  await using rig = await openRig("expired", managersAndWorkers(1));
  expect(endingOf(await rig.up())).toBe("done");
  await loadIdleImage(rig, ["node1"]);
  await (await rig.machine("mg1")).script("echo s | docker secret create s -; echo c | docker config create c -");
  await docker(rig, "node", "update", "--label-add", "disk=ssd", "node1");
  await createIdle(rig, "db", "--secret=s", "--config=c", "--constraint=node.labels.disk==ssd");
  await ownAuthority(rig);
  const manager = await nodeOf(rig, "mg1");
  const isWhole = async () => {
    await untilRunning(rig, "db");
    const read = "docker exec $(docker ps -ql) /bin/busybox cat /run/secrets/s /c";
    expect(await (await rig.machine("node1")).script(read)).toBe("s\nc\n");
    expect(await docker(rig, "node", "ls", "--format={{.Hostname}} {{.Status}}")).toBe("mg1 Ready\nnode1 Ready");
    expect(await nodeOf(rig, "mg1")).toBe(manager);
    await (await rig.machine("mg1")).script(
      "openssl x509 -checkend 86400 </var/lib/docker/swarm/certificates/swarm-node.crt",
    );
  };

  await expire(rig, ["mg1", "node1"]);
  expect.soft((await rig.belt("status")).stdout).toMatch(/certificate of mg1 has expired: belt recover/);
  const refused = await rig.up();
  expect.soft(refused.stdout).toContain("belt recover");
  expect.soft(refused.stdout).not.toContain("swarm leave");
  expect((await rig.belt("rm", "mg1", "--no-file", "--yes")).code).not.toBe(0);
  await typed(rig, "belt recover", {}, briefly);
  await isWhole();

  await expire(rig, ["node1"]);
  expect(endingOf(await rig.up())).toBe("done");
  await isWhole();

  // As a recovery leaves it that is killed before it starts the swarm.
  await rig.describe(`swarm: { autolock: true }\n${managersAndWorkers(1)}`);
  expect(endingOf(await rig.up())).toBe("done");
  await expire(rig, ["mg1"]);
  expect((await rig.belt("swarm", "unlock")).stderr).toContain("belt recover");
  await (await rig.machine("mg1")).script("rm /var/lib/docker/swarm/docker-state.json; systemctl restart docker");
  await typed(rig, "belt recover", {}, briefly);
  await isWhole();
  expect(await docker(rig, "info", "-f", "{{.Swarm.Cluster.Spec.EncryptionConfig.AutoLockManagers}}")).toBe("true");
});

it("recovers three locked managers whose certificates have all expired", async () => {
  const file = 'swarm: { autolock: true }\ngroups:\n  managers: { role: manager, machines: "mg[1:3]" }\n';
  const names = ["mg1", "mg2", "mg3"];
  await using rig = await openRig("expired-all", file);
  expect(endingOf(await rig.up())).toBe("done");
  for (const name of names) await docker(rig, "node", "update", "--label-add", `was=${name}`, name);
  await ownAuthority(rig);
  await expire(rig, names);
  await typed(rig, "belt recover", {}, briefly);
  const template = "{{.Spec.Labels.was}} {{.ManagerStatus.Reachability}}";
  for (const name of names) expect(await nodeOf(rig, name, template)).toBe(`${name} reachable`);
  expect((await docker(rig, "node", "ls", "-q")).split("\n")).toHaveLength(3);
});
