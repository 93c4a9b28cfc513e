import { describe, expect, it } from "vitest";
import { keysOf, loginAt } from "../support/given-hosts.ts";
import { endingOf, startBelt } from "../support/rig.ts";
import {
  alpha,
  answersOver,
  belt,
  changes,
  describeCluster,
  folder,
  host,
  on,
  state,
  useThreeHosts,
} from "../support/three-hosts.ts";

useThreeHosts();

describe("hosts that exist already", () => {
  it("become a swarm, a second up changes nothing, and they are given back without a trace", async () => {
    const earlier = [await state("alpha"), await state("beta")];
    const watched = await changes("alpha");
    const looked = await belt("adopt", loginAt(host("alpha")), "--json");
    expect(looked.code, looked.stderr).toBe(0);
    expect(JSON.parse(looked.stdout)).toMatchObject({
      hosts: [{ hostname: alpha, user: "deploy", swarm: "inactive", restart: { stops: 0 }, obstacles: [] }],
    });
    expect(await changes("alpha")).toBe(watched);
    expect((await belt("adopt", loginAt(host("beta")))).stdout).toContain(
      'the login shell of deploy prints "Welcome to beta" before every command',
    );
    await describeCluster(
      `version: 1\nname: metal\nprovider: ssh\ngroups:\n  managers: { role: manager, hosts: { mg1: { ${keysOf(host("alpha"))} } } }\n  workers: { role: worker, hosts: { node1: { ${keysOf(host("beta"))}, labels: { disk: ssd } } } }\n`,
    );
    expect(await belt("up", "--dry-run")).toMatchObject({ code: 0 });
    expect(await changes("alpha")).toBe(watched);
    await on("alpha", "ip address add 10.0.0.5/24 dev $(ip -4 route show default | sed 's/.* dev //; s/ .*//')");
    const first = await belt("up", "--yes", "--json");
    expect(endingOf(first), first.stderr).toBe("done");
    const pools = "docker info --format '{{.Swarm.Cluster.DefaultAddrPool}} {{.Swarm.Cluster.SubnetSize}}'";
    expect(await on("alpha", pools)).toBe("[10.240.0.0/12] 24\n");
    expect(first.stdout).toContain("Docker's default 10.0.0.0/8 overlaps the machines' networks");
    expect(await answersOver("chosen", { beta: "node1", alpha: "mg1" })).toMatch(/^10\.24\d\./);
    expect(await on("alpha", "docker node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}'")).toContain(
      `${alpha} Ready Leader`,
    );
    for (const line of ["up", "release node1", "restart node1 --engine", "down"]) {
      const dry = await belt(...line.split(" "), "--dry-run");
      expect(dry.code, dry.stderr).toBe(0);
    }
    const second = await belt("up", "--yes", "--json");
    expect(endingOf(second), second.stderr).toBe("unchanged");
    expect((await belt("plan", "--detailed-exit-code")).code).toBe(0);
    await on("beta", "systemctl mask docker.service");
    const unmask = ["ssh", "node1", "--", "sudo", "systemctl", "unmask", "docker.service"];
    const refused = (await belt("plan")).stdout;
    expect(refused).toContain("docker.service is masked: systemd cannot start its engine");
    expect(refused).toContain(`belt ${unmask.join(" ")}`);
    expect(refused).not.toContain("No changes");
    expect((await belt(...unmask)).code).toBe(0);
    expect((await belt("plan")).stdout).toContain("No changes");
    const env = { BELT_PASSPHRASE: "correct horse battery" };
    expect((await startBelt(folder.path, ["access", "add", "anna"], { env }).ended).code).toBe(0);
    expect(await on("beta", "tail -n 1 ~deploy/.ssh/authorized_keys")).toContain("belt-access:anna");
    await on("alpha", "echo docker-cli >/etc/docker/beltkit/held"); // as if belt had installed that one
    const ended = await belt("down", "metal", "--yes", "--json");
    expect(endingOf(ended), ended.stderr).toBe("done");
    expect([await state("alpha"), await state("beta")]).toEqual(earlier);
    expect(await on("alpha", "apt-mark showhold; apt-mark hold docker-cli >/dev/null")).toBe("docker.io\n");
  });
});
