import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";

const network = `ip link add out type bridge && ip link set out up && ip address add 172.16.1.1/24 dev out &&
  ip route add default via 172.16.1.254`;
const probe = `for to in "172.16.1.2 dport 22" "172.16.2.2 dport 22" "172.16.2.2 dport 50000"; do
  ip route get $to ipproto tcp >/dev/null 2>&1 && printf "open " || printf "closed "; done; echo`;
const fenced = `(await import(process.argv[1])).setup();
  (await import("node:child_process")).execSync(process.argv[2], { stdio: "inherit" })`;

const inOwnNetwork = (script, words) => execFileSync("unshare", ["--net", "sh", "-c", script, "sh", ...words]);

it("closes only the way to machines whose network is gone, until the process ends", () => {
  const node = [process.execPath, "--input-type=module", "-e", fenced, import.meta.resolve("./fence.ts"), probe];
  const printed = inOwnNetwork(`${network} && "$@" && ${probe}`, node);
  expect(String(printed)).toBe("open closed open \nopen open open \n");
});
