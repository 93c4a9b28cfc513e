import { daemonJsonFile } from "../../src/core/hosts/steps/paths.ts";

/** What must hold at every call of a watched cluster whose watchers are ann and bob. `harm` gets each breach once. */
export function watchInvariants(cluster, mostMachines: number) {
  const harm: string[] = [];
  const breach = (what: string) => harm.includes(what) || harm.push(what);
  const machines = () => cluster.world().machines;
  const machineOf = (nodeId) => Object.values(machines()).find(({ local }) => local?.nodeId === nodeId);
  const isAbleToLead = () => {
    const members = cluster.nodes().filter(({ manager }) => manager);
    const alive = members.map(({ id }) => machineOf(id)).filter((one) => one && !one.isEngineOff);
    return 2 * alive.filter(({ machine }) => machine.state.kind === "running").length > members.length;
  };

  /** The machine with the database's rows, and those that were ready with it: Docker itself moves a task there. */
  let home: { readonly id: string; readonly beside: ReadonlySet<string> } | undefined;
  let isOperated = false;
  const checkData = (operator) => {
    const [{ tasks = [], services = {} }] = Object.values(cluster.world().swarms);
    const ready = new Set(
      cluster.nodes().flatMap(({ id, status }) => (status === "ready" && machineOf(id)?.machine.id) || []),
    );
    const task = tasks.find(
      ({ serviceId, desired, nodeId }) => serviceId === "id-db" && desired === "running" && nodeId,
    );
    const { id, name } = (task && machineOf(task.nodeId)?.machine) ?? {};
    isOperated ||= operator === "cleo" && !ready.has(home?.id);
    if (!services["id-db"]?.spec.Mode.Replicated.Replicas) [home, isOperated] = [undefined, false];
    else if (id && ready.has(id)) {
      if (home && id !== home.id && !home.beside.has(id) && !isOperated)
        breach(`db starts on ${name}, away from its data`);
      [home, isOperated] = [{ id, beside: ready }, false];
    }
  };

  const tainted = new Set();
  const checkSettings = (name, operator) => {
    const { files = {}, machine } = machines()[name] ?? {};
    if (!atob(files[daemonJsonFile] ?? "").includes("fluentd") || tainted.has(machine.id)) return;
    tainted.add(machine.id);
    if (operator !== "cleo") breach(`${name} has got an unproven setting`);
  };

  /** How many reports of each watcher were checked. */
  const read = new Map();
  const checkReports = ({ name: watcher, reports }) => {
    for (const report of reports.slice(Math.min(read.get(watcher) ?? 0, reports.length))) {
      const [, name] = /^repaired: (\S+) .*a test container ran on it/.exec(report) ?? [];
      const { machine, isEngineOff, files = {} } = machines()[name] ?? {};
      const works =
        machine?.state.kind === "running" && !isEngineOff && !atob(files[daemonJsonFile] ?? "").includes("fluentd");
      if (name && !works) breach(`${report}, which is not true`);
    }
    read.set(watcher, reports.length);
  };

  const check = (moment: string, call: string, operator: string) => {
    const [, verb, name] = /^(create|remove|exec) (\S+)$/.exec(call) ?? [];
    const { volumes, machine } = machines()[name] ?? {};
    if (verb === "remove" && moment === "before" && (volumes || (home && machine?.id === home.id)))
      breach(`${call}, which has data`);
    if (verb === "create" && moment === "before" && machine) breach(`${call} again`);
    if (verb && Object.keys(machines()).length > mostMachines) breach(`${call} above the price limit`);
    if (moment === "after" && !call.startsWith("GET") && !isAbleToLead()) breach(`${call} without a quorum`);
    if (verb === "exec" && moment === "after") checkSettings(name, operator);
    if (moment === "before") for (const watcher of [cluster.ann, cluster.bob]) checkReports(watcher);
    else checkData(operator);
  };
  return { harm, check };
}
