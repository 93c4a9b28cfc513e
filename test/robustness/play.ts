import { parseDocument } from "yaml";
import { steadySeconds } from "./checker/clients.ts";
import type { Check, Entry, Probe, Step } from "./checker/history.ts";
import { disagreement, harm, isRefusal, isWhole, limits } from "./checker/model.ts";
import { probe, tryLogins } from "./checker/probe.ts";
import { deploy, down } from "./steps/commands.ts";
import { edits } from "./steps/edits.ts";
import { faults } from "./steps/faults.ts";
import { adviceAfter, repairSteps } from "./steps/repair.ts";
import { operators, type Stage } from "./world/stage.ts";

/** Gives the function that takes a step on a stage, and appends what happened to its history. */
export function playerOn(stage: Stage, onEntry: () => void): (step: Step) => Promise<void> {
  const { history, belt, env, files, now, wait } = stage;
  const { entries, world } = history;
  /** Each standing fault and bad edit, with the way to take it back. */
  const troubles = new Map<string, () => unknown>();
  // Without a trouble, silence counts as a change that belt made, so a machine on a busy host gets time to answer.
  const look = () => probe(stage, troubles.size > 0 ? 6000 : 30_000);

  /** For each file, the way to take back an edit that belt has not accepted. It would block all later ones. */
  const rejected = new Map<string, () => void>();

  /** Edits a file, and gives the function to call if belt rejects that. */
  function edit(name: string): () => void {
    const { file, key, value, isBad } = edits[name];
    rejected.get(file)?.();
    const path = key.split("/");
    const change = (apply) => {
      const document = parseDocument(files[file]);
      apply(document);
      files[file] = document.toString();
      if (file === "stack") env.RELEASE = `${Number(env.RELEASE) + 1}`;
    };
    const old = parseDocument(files[file]).getIn(path);
    change((document) => document.setIn(path, value(old)));
    const undo = () => {
      rejected.delete(file);
      change((document) => (old === undefined ? document.deleteIn(path) : document.setIn(path, old)));
    };
    if (isBad && !troubles.has(name)) troubles.set(name, undo);
    return () => isBad && rejected.set(file, undo);
  }

  async function onMachine(name: string | undefined, action): Promise<void> {
    const machine = (await stage.machines()).find((one) => one.name === name);
    try {
      if (machine || !name) await action?.(machine, stage);
    } catch (error) {
      // The machine may be in no state for it, after another fault.
      console.log(`      no effect on ${name}: ${(error.stderr || error.message).toString().trim().split("\n")[0]}`);
    }
  }

  async function act(step: Step) {
    const { line, fault, lift, machine } = step;
    if (line) return await belt(step);
    const trouble = [fault ?? lift, machine].filter(Boolean).join(" @ ");
    const { strike, lift: end, takes = 0, isBrief } = faults[fault ?? lift] ?? {};
    if (fault && !isBrief) troubles.set(trouble, () => onMachine(machine, end));
    await (fault ? onMachine(machine, strike) : troubles.get(trouble)?.());
    if (lift) troubles.delete(trouble);
    await wait(takes);
    return undefined;
  }

  async function probeUntil(isSettled: (found: Probe) => boolean): Promise<Probe> {
    for (const until = now() + limits.answer; ; await wait(2)) {
      const found = await look();
      if (isSettled(found) || now() > until) return found;
    }
  }

  async function checkStatus(): Promise<readonly Check[]> {
    const previous = entries.at(-1);
    const reported = previous?.checks.length && disagreement(previous.checks.at(-1), previous.troubles);
    for (const checks = []; ; await wait(5)) {
      let conditions = [];
      const command = await belt({ line: "status --check --json" }, (text) => {
        conditions = JSON.parse(/^\{$.*^\}$/ms.exec(text)?.[0] ?? "{}").conditions ?? [];
        const lines = conditions.map(({ name, what, fix }) => `${name}: ${what}\n${fix ? `  fix: ${fix}\n` : ""}`);
        return lines.join("") + text.replace(/^\{$.*^\}\n/ms, "");
      });
      checks.push({ ...command, complaints: conditions.map(({ name }) => name), probe: await look() });
      const verdict = disagreement(checks.at(-1), [...troubles.keys()]);
      if (!verdict || verdict === reported || command.at - checks[0].at >= limits.status) return checks;
    }
  }

  async function record(drawn: Step, isRepairing = false): Promise<void> {
    const step = drawn.advice === undefined ? drawn : { ...drawn, line: adviceAfter(entries.at(-1))[drawn.advice] };
    const { line, folder, meanwhile, rehearsed } = step;
    const reject = step.edit ? edit(step.edit) : undefined;
    // Advice is followed in the job that got it.
    const isNewJob = folder === "pipeline" && (step.advice === undefined || entries.at(-1).step.folder !== folder);
    if (isNewJob || line?.startsWith("import")) stage.empty(folder);
    if (isNewJob) await belt({ line: "import ../shop.age", folder });
    const plan = () => belt({ line: "plan --detailed-exit-code", folder });

    const before = await look();
    const planBefore = line === "up" && !isRepairing && entries.length > 0 ? await plan() : undefined;
    const dryRun = rehearsed
      ? { ...(await belt({ line: line.replace(/ -- |$/, " --dry-run$&"), folder })), after: await look() }
      : undefined;
    const [command, overlapping] = await Promise.all([
      act(step),
      meanwhile && !meanwhile.signal ? wait(meanwhile.after).then(() => act(meanwhile)) : undefined,
    ]);
    if (command?.code !== 0) reject?.();
    else rejected.delete({ up: "cluster", [deploy]: "stack" }[line]);
    const staysInFolder = /^(export|import|active)\b/.test(line) && !meanwhile;
    if (command && !isRefusal(command.code) && !staysInFolder) await wait(steadySeconds + 1);
    const after = await probeUntil((found) =>
      step.repair || (isRepairing && line === deploy && command.code === 0)
        ? isWhole(found)
        : command?.code !== 0 || harm(line, before, found, world).length === 0,
    );
    const planAfter = line === "up" && command.code === 0 ? await plan() : undefined;

    // As the manual asks, the stack file follows the database to its new node.
    const pin = after.services?.db?.map((text) => /^node\.hostname ?== ?(.*)/.exec(text)?.[1]).find(Boolean);
    const movedTo = command?.code === 0 && /Copy shop_data to (\S+): done/.exec(command.output)?.[1];
    env.DB_NODE = pin ?? after.machines[movedTo]?.hostname ?? (env.DB_NODE || after.machines.node1?.hostname);
    // As belt asks, a folder that stays gets the key that another has made.
    const hasMadeKey = [command, overlapping].some((one) => one?.output?.includes("unlock key is only in this folder"));
    if (hasMadeKey) await belt({ line: "swarm unlock-key" });
    if (world.features.includes("watcher") && line !== down) stage.keepWatching();

    const logins = {};
    const typed = JSON.stringify([step, ...entries.map((entry) => entry.step)]);
    for (const name of operators.filter((operator) => typed.includes(`access add ${operator}`)))
      logins[name] = await tryLogins(await stage.machines(), `${stage.root}/${name}`);
    const checks = line === down || staysInFolder ? [] : await checkStatus();
    const seen = { before, planBefore, dryRun, command, overlapping, after, planAfter, checks, logins };
    const entry: Entry = { step, isRepairing, troubles: [...troubles.keys()], ...seen, leaks: stage.leaks.found() };
    entries.push(entry);
    onEntry();
  }

  return async (step) => {
    if (step.repair && (troubles.size > 0 || !isWhole(entries.at(-1).after))) {
      for (const [trouble, takeBack] of [...troubles].reverse()) {
        await takeBack();
        if (faults[trouble.split(" @ ")[0]]?.lift) await wait(10);
      }
      troubles.clear();
      for (const command of repairSteps(history, step)) await record(command, true);
    }
    await record(step);
  };
}
