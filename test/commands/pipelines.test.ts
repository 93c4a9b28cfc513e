import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { parse } from "yaml";
import { createInterrupts } from "../../src/cli/host/interrupts.ts";
import { BeltError } from "../../src/util/errors.ts";
import * as liveness from "../../src/util/process/liveness.ts";
import { surroundings } from "../../src/util/process/surroundings.ts";
import { readFiles } from "../promises/stored/files.ts";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { groupsOf } from "../support/in-world.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { blocksOf } from "../support/page-blocks.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { convertInRealTime } from "../support/world/convert.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { changeWorld, holdWorld, readWorld } from "../support/world/state.ts";

cheapPassphrases();
convertInRealTime();

const page = readFileSync(new URL("../../docs/pipelines.md", import.meta.url), "utf8");
const [github, gitlab] = [...page.matchAll(/^```yaml\n([^`]+)/gm)].map(([, text]) => parse(text));
const workflows = {
  GitHub: [github.jobs.deploy.steps.map(({ run = "" }) => run)],
  GitLab: [gitlab.plan, gitlab.apply].map(({ script }) => [...gitlab.default.before_script, ...script]),
};
const stack = `services: { web: { image: "localhost:1/app:1", secrets: [db] } }
secrets: { db: { environment: DB_PASSWORD } }`;

/** A watched cluster, and a repository with its export. */
async function openProject() {
  const space = await temporaryFolder();
  onTestFinished(() => space[Symbol.asyncDispose]());
  const repository = path.join(space.path, "repository");
  const clock = new JumpingClock(Date.now());
  const env = {
    ...gitlab.variables,
    PATH: process.env["PATH"],
    BELT_PASSPHRASE: "correct horse battery",
    DB_PASSWORD: "hush-0",
  };
  const commit = (workers: string, more = "") =>
    writeFileSync(
      path.join(repository, "cluster.yml"),
      `version: 1\nname: shop\nprovider: world\nengine: { install: never }\nwatch: {}\n${groupsOf("mg1", workers)}${more}`,
    );
  /** A fresh checkout. */
  const runner = () => {
    const cwd = mkdtempSync(path.join(space.path, "runner-"));
    cpSync(repository, cwd, { recursive: true });
    const run = (line: string, more = {}) =>
      runInProcess(space.path, line.split(" ").slice(1), { clock, cwd, env, ...more });
    const must = async (...lines: string[]) => {
      let all = "";
      for (const line of lines.filter((one) => one.startsWith("belt "))) {
        const { code, output } = await run(line);
        expect(code, `${line}\n${output}`).toBe(0);
        all += output;
      }
      for (const kept of ["ci.age", "plan.json"])
        if (existsSync(path.join(cwd, kept))) cpSync(path.join(cwd, kept), path.join(repository, kept));
      return all;
    };
    return { cwd, run, must };
  };
  mkdirSync(repository);
  writeFileSync(path.join(repository, "stack.yml"), stack);
  commit("node1");
  changeWorld(space.path, () => ({ hasSwarmLabels: true }));
  await runner().must("belt up --yes", blocksOf(page)[0].commands[0].replace(/^.*' /, ""));
  const world = () => readWorld(space.path);
  return { folder: space.path, clock, env, commit, runner, world, swarm: () => Object.values(world().swarms)[0] };
}

it.each(Object.entries(workflows))(
  "the workflow for %s applies one edit after another from empty disks",
  async (_, jobs) => {
    const { commit, runner, env, swarm } = await openProject();
    const hook = `host: { hooks: { afterReach: "echo \${BELT_HOOK_MACHINE}" } }`;
    const secrets = new Set();
    for (const [last, more, password] of [
      [2, "", "hush-1"],
      [2, hook, "hush-1"],
      [3, hook, "hush-2"],
    ]) {
      commit(`node[1:${last}]`, more);
      env.DB_PASSWORD = password;
      for (const job of jobs) {
        const { must, cwd } = runner();
        const output = await must(
          job.find((line) => line.startsWith("belt import")),
          "belt stack diff -c stack.yml shop",
          ...job.filter((line) => !line.startsWith("belt import")),
        );
        const seen = JSON.stringify([output, readFiles(cwd), swarm().services, swarm().configs]);
        expect([password, btoa(password)].filter((form) => seen.includes(form))).toEqual([]);
      }
      expect(swarm().nodes).toHaveLength(last + 1);
      secrets.add(swarm().services["id-shop_web"].spec.TaskTemplate.ContainerSpec.Secrets[0].SecretName);
      const plan = await runner().must("belt import ci.age", "belt plan --detailed-exit-code");
      expect(plan).not.toMatch(/different cluster file|not been applied|still use/);
    }
    expect(secrets.size).toBe(2);
  },
  120_000,
);

it("a second run waits for the first, and creates no machine twice", async () => {
  const { commit, runner, world, swarm, folder, clock } = await openProject();
  // Both have this host's name, and a process id that means nothing to the other.
  const spy = vi.spyOn(liveness, "pidNamespace").mockResolvedValue("another container");
  onTestFinished(() => spy.mockRestore());
  commit("node[1:2]");
  const [first, second] = [runner(), runner()];
  for (const one of [first, second]) await one.must("belt import ci.age");
  using _held = holdWorld(folder);
  let later: Promise<string>;
  const link =
    (connect) =>
    async (target, ...rest) => {
      if (target.name === "node2" && !later) {
        later = second.must("belt up --yes");
        await clock.sleep(20_000, new AbortController().signal);
      }
      return await connect(target, ...rest);
    };
  expect(await first.run("belt up --yes", { link })).toMatchObject({ code: 0 });
  expect(await later).toMatch(/holds the lock.*Nothing changed/s);
  expect(world().ledger.filter((line) => line === "create node2")).toHaveLength(1);
  expect(swarm().nodes).toHaveLength(3);
});

it.each(["boot", "pidNamespace"])(
  "the lock of a runner with this host's name and another %s holds for a minute",
  async (key) => {
    const { commit, runner, folder, clock, env } = await openProject();
    commit("node[1:2]");
    const { run, must } = runner();
    await must("belt import ci.age");
    const beatMs = clock.now();
    const process = {
      host: surroundings().hostname,
      boot: await liveness.bootId(),
      pid: 2 ** 30,
      startTime: "1",
      [key]: "other",
    };
    const lease = JSON.stringify({
      ...process,
      owner: "o",
      fence: 1,
      user: "runner",
      command: "belt up",
      since: "",
      beatMs,
      swarmBeatMs: beatMs,
    });
    changeWorld(folder, ({ swarms }) => ({
      swarms: Object.fromEntries(
        Object.entries(swarms).map(([id, one]) => [id, { ...one, labels: { ...one.labels, "belt.lock": lease } }]),
      ),
    }));
    expect(await run("belt up --yes", { env: { ...env, BELT_WAIT_FOR_LOCK: undefined } })).toMatchObject({ code: 4 });
    await must("belt up --yes");
    expect(clock.now() - beatMs).toBeGreaterThan(60_000);
    expect(clock.now() - beatMs).toBeLessThan(90_000);
  },
);

it.each(["create", "join"])("a run that is cancelled after %s is finished by the next", async (step) => {
  const { commit, runner, world, swarm } = await openProject();
  commit("node[1:2]");
  const { run, must } = runner();
  await must("belt import ci.age");
  const interrupts = createInterrupts({ say: () => {}, exit: () => {} });
  const cancel = new AbortController();
  const watch = () =>
    world().ledger.includes(`${step} node2`) && cancel.abort(new BeltError("interrupted", "cancelled"));
  expect((await run("belt up --yes", { watch, interrupts: { ...interrupts, signal: cancel.signal } })).code).not.toBe(
    0,
  );
  await runner().must(...workflows.GitHub[0]);
  expect(swarm().nodes).toHaveLength(3);
});
