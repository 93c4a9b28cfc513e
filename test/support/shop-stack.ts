import { writeFile } from "node:fs/promises";
import path from "node:path";
import { stringify } from "yaml";
import { busyboxTar } from "./busybox-image.ts";

const tags = ["web:2.4.0", "web:2.4.1", "api:1.9.3", "queue:4.1", "postgres:17.2", "proxy:3.3"];
const idle = 'trap "exit 0" TERM; while :; do busybox sleep 1 & wait; done';
const requests = `trap "exit 0" TERM; n=0; while :; do n=$((n + 1))
case $((n % 7)) in
  3) printf '\\033[33mWARN\\033[0m  slow query took \\033[1m%s ms\\033[0m\\n' $((400 + RANDOM % 300)) ;;
  5) printf '\\033[31mERROR\\033[0m no template for <img src=x onerror=alert(1)>\\n' ;;
  *) printf '\\033[32mINFO\\033[0m  GET /products/%s \\033[36m200\\033[0m \\033[2m%s ms\\033[0m\\n' $((RANDOM % 900)) $((RANDOM % 40)) ;;
esac; busybox sleep 1 & wait; done`;

/** A value in the environment of a service, which no page may get. */
export const shopPassword = "hunter2-in-the-environment";

/** The stack file of a small shop, with this version of its web server. Every image is BusyBox. */
export function shopStack(version: string): string {
  const service = (tag: string, deploy: object, more: object = {}, script = idle) => ({
    image: `localhost:1/${tag}`,
    command: ["/bin/sh", "-c", script.replaceAll("$", () => "$$")],
    deploy,
    ...more,
  });
  const reserving = (cpus: string, memory: string) => ({ resources: { reservations: { cpus, memory } } });
  const rolling = { update_config: { order: "start-first", monitor: "1s" } };
  const on = (...constraints: readonly string[]) => ({ placement: { constraints } });
  return stringify({
    services: {
      web: service(`web:${version}`, { replicas: 4, ...reserving("0.25", "1G"), ...rolling }, {}, requests),
      api: service(
        "api:1.9.3",
        { replicas: 3, ...reserving("0.25", "2G") },
        { environment: { PASSWORD: shopPassword } },
      ),
      queue: service("queue:4.1", { replicas: 2, ...on("node.role == worker") }),
      db: service(
        "postgres:17.2",
        { ...reserving("0.5", "6G"), ...on("node.hostname == node1") },
        { volumes: ["data:/data"] },
      ),
      proxy: service(
        "proxy:3.3",
        { mode: "global", ...on("node.role == manager") },
        { ports: [{ target: 80, published: 80, mode: "host" }] },
      ),
    },
    volumes: { data: {} },
  });
}

/** Writes `shop.yml` and `image.tar` into a folder, and resolves with the line of a shell that gives some machines the shop's images. */
export async function prepareShop(folder: string, machines: readonly string[]): Promise<string> {
  await busyboxTar(folder);
  await writeFile(path.join(folder, "shop.yml"), shopStack("2.4.0"));
  const script = `id=$(docker import -); for tag in ${tags.join(" ")}; do docker tag $id localhost:1/$tag; done`;
  return machines.map((name) => `belt ssh ${name} --sudo -- sh -c '${script}' <image.tar`).join(" && ");
}
