import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { scriptSource } from "../../../../src/core/hosts/steps/script.ts";
import { sysctlScript, undoSysctlScript } from "../../../../src/core/hosts/steps/sysctl.ts";
import { runProcess } from "../../../../src/util/process/processes.ts";
import { temporaryFolder } from "../../../support/temporary.ts";

/** A host with two settings of the kernel, in a folder; its scripts run in a real shell. */
async function openHost(isContainer: boolean) {
  const folder = await temporaryFolder();
  const at = (...words: readonly string[]) => path.join(folder.path, ...words);
  const kernel = at("proc/sys/net");
  for (const one of [kernel, at("etc/sysctl.d"), at("etc/modules-load.d"), at("bin")])
    await mkdir(one, { recursive: true });
  await writeFile(path.join(kernel, "ports"), "32768\t60999\n");
  await writeFile(path.join(kernel, "queue"), "128\n");
  const code = isContainer ? 0 : 1;
  await writeFile(at("bin/systemd-detect-virt"), `#!/bin/sh\nexit ${code}\n`, { mode: 0o755 });
  return {
    run: async (text: string) => {
      const here = text.replaceAll("/proc/sys", at("proc/sys")).replaceAll("/etc/", `${at("etc")}/`);
      const source = `PATH=${at("bin")}:$PATH\n${scriptSource({ title: "try", text: here })}`;
      const { code, stdout } = await runProcess(["sh", "-s"], { stdin: source, signal: AbortSignal.timeout(60_000) });
      return { code, stdout };
    },
    kernel: async () =>
      await Promise.all(
        ["ports", "queue"].map(async (name) => (await readFile(path.join(kernel, name), "utf8")).trim()),
      ),
    files: () => readdir(at("etc/sysctl.d")),
    [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose](),
  };
}

const done = { code: 0, stdout: "" };

it("sets the kernel's settings, and gives those that are no longer listed their former values", async () => {
  await using host = await openHost(false);
  expect(await host.run(sysctlScript({ sysctl: { "net.ports": "1024 65000", "net.queue": "512" } }, "1"))).toEqual(
    done,
  );
  expect(await host.kernel()).toEqual(["1024 65000", "512"]);
  expect(await host.run(sysctlScript({ sysctl: { "net.queue": "1024" } }, "2"))).toEqual(done);
  expect(await host.kernel()).toEqual(["32768 60999", "1024"]);
  expect(await host.files()).toEqual(["99-zz-beltkit.conf"]);
  expect(await host.run(undoSysctlScript)).toEqual(done);
  expect([await host.kernel(), await host.files()]).toEqual([["32768 60999", "128"], []]);
});

it("knows the former values also after a run that was cut off", async () => {
  await using host = await openHost(false);
  const whole = sysctlScript({ sysctl: { "net.queue": "512" } }, "1");
  expect((await host.run(whole.replace(/^write 1 .*$/m, "exit 9"))).code).toBe(9);
  expect(await host.kernel()).toEqual(["32768\t60999", "512"]);
  expect(await host.run(whole)).toEqual(done);
  expect(await host.run(undoSysctlScript)).toEqual(done);
  expect(await host.kernel()).toEqual(["32768\t60999", "128"]);
});

it("changes nothing if the kernel refuses one, and leaves out what a container's host decides", async () => {
  const settings = (queue: string) => sysctlScript({ sysctl: { "net.queue": queue, "vm.none": "1" } }, "2");
  await using host = await openHost(false);
  await host.run(sysctlScript({ sysctl: { "net.queue": "512" } }, "1"));
  expect(await host.run(settings("1024"))).toEqual({ code: 1, stdout: "the kernel has no setting vm.none\n" });
  expect([await host.kernel(), await host.files()]).toEqual([["32768\t60999", "512"], ["99-zz-beltkit.conf"]]);
  await using container = await openHost(true);
  expect(await container.run(settings("1024"))).toEqual({ code: 0, stdout: "belt.unknown=vm.none\n" });
  expect(await container.kernel()).toEqual(["32768\t60999", "1024"]);
});

it("tells a value that the kernel refuses from a setting that it does not have", async () => {
  await using host = await openHost(false);
  const refused = sysctlScript({ sysctl: { net: "1" } }, "1");
  expect(await host.run(refused)).toEqual({ code: 1, stdout: "the kernel refuses net = 1\n" });
  await using container = await openHost(true);
  expect(await container.run(refused)).toEqual({ code: 0, stdout: "belt.skipped=net\n" });
});
