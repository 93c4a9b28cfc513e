import { expect, it } from "vitest";
import { baseImage, boxImage } from "../support/laptop.ts";
import { openLaptop } from "../support/laptop-rig.ts";

it("an ordinary user with Docker gets a swarm, deploys a local image, and is left with nothing of it", async () => {
  await using laptop = await openLaptop("full");
  const { run, write, ask, things } = laptop;
  const before = await things();

  const up = await run(`belt up --yes --set docker.baseImage=${baseImage}`);
  expect(up).toContain("3 of 3 nodes ready");
  expect(up).toContain("Cluster laptop is up");
  expect(up).toContain("Published port 8080/tcp answers at 127.0.0.1:8080.");
  expect(await run('eval "$(belt env mg1)"; echo $DOCKER_HOST; docker node ls -q')).toMatch(
    /^tcp:\/\/127\.0\.0\.1:\d+\n(\w+\n){3}$/,
  );

  await laptop.makeBox();
  const web = {
    image: boxImage,
    hostname: "{{.Node.Hostname}}",
    command: "/bin/busybox nc -ll -p 80 -e /bin/busybox hostname",
    ports: [{ target: 80, published: 8080, mode: "host" }],
    deploy: { endpoint_mode: "dnsrr", placement: { constraints: ["node.hostname==node2"] } },
  };
  await write("shop.yml", JSON.stringify({ services: { web } }));
  await run("belt stack deploy -c shop.yml shop --push");
  await expect.poll(() => ask(8080), { timeout: 60_000 }).toBe("node2");
  expect(await run("timeout 30 bash -c 'cat </dev/tcp/127.0.0.1/8080'")).toBe("node2\n"); // reads until the server ends

  await run("belt down laptop --yes");
  expect(await things()).toBe(before);
});
