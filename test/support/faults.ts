import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { keysOf, openGivenHosts } from "./given-hosts.ts";
import { type Outside, outside } from "./outside.ts";
import { endingOf, managersAndWorkers, openRig, runShell, startBelt } from "./rig.ts";
import { temporaryFolder } from "./temporary.ts";

/** A swarm of mg1 and node1 on real machines, which faults are put into from outside. */
export interface Scene extends AsyncDisposable {
  readonly folder: string;
  readonly mg1: Outside;
  readonly node1: Outside;
  readonly address: Readonly<Record<"mg1" | "node1", string>>;
  /** Writes the cluster file anew, with these keys for the existing host node1. */
  describe(change: { readonly user?: string }): Promise<void>;
}

/** One fault, and what belt must find. */
export interface FaultCase {
  readonly title: string;
  readonly rung: string;
  /** Without it, belt must admit that it found none. */
  readonly cause?: RegExp;
  readonly isUnknown?: true;
  /** Whether nothing fails that the swarm or a login would show, so that only `doctor` looks. */
  readonly isHidden?: true;
  /** Whether the cluster file is edited: a watcher follows the applied one. */
  readonly editsFile?: true;
  /** The rungs of other findings that come with it. */
  readonly beside?: readonly string[];
  put(scene: Scene): Promise<unknown>;
  /** What a person does. With it, the fix must say that only a person can mend the fault. */
  mend?(scene: Scene): Promise<unknown>;
  /** The command that had failed, to be run again after the fix. */
  readonly after?: string;
  /** Removes what the printed fix leaves of the fault. */
  tidy?(scene: Scene): Promise<unknown>;
}

const watched = "watch: {}\n";

/** Machines of the local provider. */
export async function localScene(name = "faults"): Promise<Scene> {
  const rig = await openRig(name, `${watched}${managersAndWorkers(1)}`);
  const ended = endingOf(await rig.up());
  if (ended !== "done") await rig[Symbol.asyncDispose]();
  expect(ended).toBe("done");
  const address = Object.fromEntries((await rig.list()).map((one) => [one.name, one.privateAddress]));
  const [mg1, node1] = [await rig.machine("mg1"), await rig.machine("node1")];
  const folder = path.resolve(rig.state, "../..");
  return { folder, mg1, node1, address, [Symbol.asyncDispose]: () => rig[Symbol.asyncDispose]() };
}

/** Existing hosts, which belt logs in to at every command. */
export async function givenScene(): Promise<Scene> {
  await using made = new AsyncDisposableStack();
  const hosts = made.use(await openGivenHosts(["mg1", "node1"], "debian-13-docker"));
  const { path: folder } = made.use(await temporaryFolder());
  const { PATH: before } = process.env;
  process.env["PATH"] = hosts.own.env["PATH"];
  made.defer(() => {
    process.env["PATH"] = before;
  });
  const address = Object.fromEntries(hosts.machines.map((one) => [one.name, one.privateAddress]));
  const group = (role, machine) => `{ role: ${role}, hosts: { ${machine.name}: { ${keysOf(machine)} } } }`;
  const describe = (change) =>
    writeFile(
      path.join(folder, "cluster.yml"),
      `version: 1\nname: faults\nprovider: ssh\n${watched}groups:\n  managers: ${group("manager", hosts.machines[0])}\n  workers: ${group("worker", { ...hosts.machines[1], ...change })}\n`,
    );
  await mkdir(path.join(folder, ".belt"));
  await describe({});
  expect(endingOf(await startBelt(folder, ["up", "--yes", "--json"]).ended)).toBe("done");
  const [mg1, node1] = hosts.machines.map(outside);
  // Each command is refused once, and sshd would shut out as many commands as these tests run at once.
  await node1.script("echo 'PerSourcePenalties no' >/etc/ssh/sshd_config.d/penalties.conf; systemctl restart ssh");
  const opened = made.move();
  return { folder, mg1, node1, address, describe, [Symbol.asyncDispose]: () => opened.disposeAsync() };
}

/** One test for each fault: all commands show the same finding, none reports success, and the printed fix heals the cluster. */
export function describeFaults(open: () => Promise<Scene>, cases: readonly FaultCase[]): void {
  let scene: Scene;
  beforeAll(async () => {
    scene = await open();
  });
  afterAll(() => scene?.[Symbol.asyncDispose]());

  const belt = async (...words: string[]) => {
    const ended = await startBelt(scene.folder, words).ended;
    return { ...ended, all: `${ended.stdout}\n${ended.stderr}` };
  };
  const faultsIn = (findings) => findings.filter(({ rung }) => rung);
  const ofStatus = async () => faultsIn(JSON.parse((await belt("status", "--json")).stdout).conditions);
  const ofDoctor = async () => {
    const { code, stdout } = await belt("doctor", "--json");
    const found = faultsIn(JSON.parse(stdout).findings);
    return { code, faults: found.map((one) => ({ ...one, kind: one.state, what: one.found, fix: one.next })) };
  };
  const gist = ({ kind, rung, cause, fix }) => ({ kind: kind === "unknown" ? kind : "problem", rung, cause, fix });
  const patiently = { timeout: 120_000, interval: 2000 };

  it.each(cases)("$rung: $title", async (fault) => {
    const { rung, cause, isHidden, isUnknown, beside = [], mend } = fault;
    await fault.put(scene);
    // A fault that is left in place would fail every later case.
    await using failed = new AsyncDisposableStack();
    failed.defer(async () => {
      await mend?.(scene).catch(() => {});
      await belt("up", "--yes");
    });
    const rungs = (faults) => faults.map((one) => one.rung).toSorted();
    const expected = [rung, ...beside].toSorted();
    const isCertain = ({ kind }) => isUnknown || kind !== "unknown";
    if (!isHidden)
      await expect.poll(async () => rungs((await ofStatus()).filter(isCertain)), patiently).toEqual(expected);

    const doctor = await ofDoctor();
    const found = doctor.faults.find((one) => one.rung === rung);
    if (found && !mend) failed.defer(() => runShell(scene.folder, found.fix, ["--yes"]));
    expect(rungs(doctor.faults), JSON.stringify(doctor.faults)).toEqual(expected);
    expect([found.kind, doctor.code]).toEqual(isUnknown ? ["unknown", 0] : ["problem", 1]);
    if (cause) expect(found.cause ?? "", found.what).toMatch(cause);
    else expect(found.what).toMatch(isUnknown ? /may just be slow/ : /; cause not found$/);
    if (!isUnknown)
      expect([found.byHand ?? false, found.fix.startsWith("By hand: ")], found.fix).toEqual([!!mend, !!mend]);

    if (!isHidden) {
      const [status, plan, recover, watch] = await Promise.all([
        belt("status", "--check", "--json"),
        belt("plan", "--json", "--detailed-exit-code"),
        belt("recover", "--dry-run"),
        belt("watch", "--once", "--dry-run"),
      ]);
      expect(faultsIn(JSON.parse(status.stdout).conditions).map(gist)).toContainEqual(gist(found));
      const { findings, changes } = JSON.parse(plan.stdout);
      expect(faultsIn(findings).map(gist)).toContainEqual(gist(found));
      expect([status.code, plan.code]).not.toContain(0);
      if (rung !== "membership" && !fault.after)
        expect(changes.filter(({ action }) => /bootstrap|join|replace/.test(action))).toEqual([]);
      const told = found.cause ?? found.fix;
      if (rung !== "provider")
        for (const { all } of fault.editsFile ? [recover] : [recover, watch]) expect(all).toContain(told);
      expect(recover.all).not.toContain("belt restore");
      // Where `up` is no repair, it must not claim one.
      if (mend) {
        const up = await belt("up", "--yes");
        expect(up.all).toContain(told);
        expect(up.code, up.all).not.toBe(0);
      }
    }

    failed.move();
    await mend?.(scene);
    const fix = [mend ? "belt up" : found.fix, fault.after ?? []].flat().join(" && ");
    const { code, output } = await runShell(scene.folder, fix, ["--yes"]);
    expect(code, `${fix}\n${output}`).toBe(0);
    await expect.poll(ofStatus, patiently).toEqual([]);
    // Otherwise the next fault's doctor shows that nothing is left.
    if (isHidden || fault === cases.at(-1)) await expect.poll(ofDoctor, patiently).toEqual({ code: 0, faults: [] });
    await fault.tidy?.(scene);
  });
}
