/** A throwaway task of a service on staged data. No client reaches it, and it reaches and writes nothing of the cluster's. */
import { z } from "zod";
import type { LiveCluster } from "../../../core/context.ts";
import { mountsOf, type SpecMount } from "../../../core/data/mounts.ts";
import { field } from "../../../core/hosts/steps/script.ts";
import { trialPrefix } from "../../../core/observe/judge-services.ts";
import type { OpenSwarm } from "../../../core/observe/open-swarm.ts";
import type { Requests } from "../../../swarm/api/calls.ts";
import { runLabel } from "../../../swarm/api/goal.ts";
import { filtered } from "../../../swarm/api/values.ts";
import type { RawObject } from "../../../swarm/engine.ts";
import { objectAt } from "../../../swarm/tasks/previous-spec.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { quoteArgument, quoteCommand } from "../../../util/process/shell.ts";
import { randomHex } from "../../../util/random.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { createRun, prepareRun, removeRun, startedTask } from "../../tasks/run.ts";
import { type RunSpec, runSpec } from "../../tasks/run-spec.ts";
import { runJob } from "../job.ts";
import { usualStartMs } from "../services.ts";
import type { Mounter } from "../survey.ts";
import type { VolumeHost } from "../volume-host.ts";
import { scratchLabels, withScratch } from "./scratch.ts";
import type { Site } from "./site.ts";

/** Other mounts up to this size are copied for the task, since they may have its configuration. */
const mostCopiedKiB = 65_536;

/** Data in a stage, in place of some mounts of a service. */
export interface StandIn {
  readonly mounts: readonly SpecMount[];
  readonly site: Site;
  readonly stage: string;
  readonly isEmpty: boolean;
}

/** Which service runs where, on what. */
export interface Trial {
  readonly managers: OpenSwarm;
  readonly host: VolumeHost;
  readonly service: Mounter;
  readonly standIns: readonly StandIn[];
}

/** How a task has started. `text` completes a sentence that begins with its service. */
export interface Start {
  readonly state: "ready" | "unready" | "exited";
  readonly text: string;
}

/** A task that was started. */
export interface Sandbox {
  readonly container: string;
  /** Waits until it serves: by default for as long as the swarm would wait for its health check, and at least a minute. */
  ready(timeoutMs?: number): Promise<Start>;
}

const objects = z.array(z.record(z.string(), z.unknown())).catch([]);
const strings = z.array(z.string()).catch([]);

/** Starts the task, and removes it after the work. @throws BeltError `task.failed` if Docker cannot start it. */
export async function withSandbox<T>(
  context: LiveCluster,
  trial: Trial,
  work: (sandbox: Sandbox) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const { managers, host, service } = trial;
  const { calls } = managers;
  const name = `${trialPrefix}${service.name.slice(0, 40)}-${randomHex(4)}`;
  const owner = await prepareRun(context, calls, usualStartMs, signal);
  const run = runSpec(service.spec, { name, owner }, { argv: [] });
  // An abort must not cut a call short whose object could then appear after its removal.
  const steady = new AbortController().signal;
  return await withScratch(context, host, { id: name }, async () => {
    try {
      const spec = isolated(run, trial, await mountsFor(context, run, trial, signal));
      // Without any network, a task is on the node's bridge, and reaches all that the node does.
      const network = { Name: name, Driver: "overlay", Internal: true, Labels: { [runLabel]: owner } };
      await calls.send({ method: "POST", path: "/networks/create", body: network }, z.unknown(), steady);
      const own = { ...service.service, id: await createRun(context, calls, spec, steady) };
      const wait = { service: own, startTimeoutMs: usualStartMs, hasKeeper: false };
      const { containerId: container } = await startedTask(context, managers, wait, signal).catch((cause: unknown) => {
        throw isBeltError(cause, "timeout") ? new BeltError("task.failed", cause.message, { cause }) : cause;
      });
      return await work({ container, ready: (ms) => awaitReady(context, { ...trial, container }, ms, signal) });
    } finally {
      await removeRun(context, calls, name, steady);
      await removeNetworks(context, calls, name, steady).catch(() => {}); // the next trial removes them
    }
  });
}

/** A run's spec on one node, with no network but that of its own name. The service's names lead to the task itself. */
function isolated(run: RunSpec, { host, service }: Trial, Mounts: readonly RawObject[]): RunSpec {
  const name = String(run["Name"]);
  const template = objectAt(run, "TaskTemplate");
  const networks = objects.parse(objectAt(service.spec, "TaskTemplate")["Networks"] ?? service.spec["Networks"]);
  const names = new Set([service.name, ...networks.flatMap((one) => strings.parse(one["Aliases"]))]);
  const Hosts = [
    ...[...names].flatMap((one) => [`127.0.0.1 ${one}`, `127.0.0.1 tasks.${one}`]),
    ...strings.parse(objectAt(template, "ContainerSpec")["Hosts"]),
  ];
  // Older engines pass the queries of an internal network on to the node's resolver.
  const DNSConfig = { Nameservers: ["127.0.0.1"] };
  const TaskTemplate = {
    ...template,
    ContainerSpec: { ...run.TaskTemplate.ContainerSpec, Mounts, Hosts, DNSConfig, Labels: scratchLabels(name) },
    Networks: [{ Target: name }],
    Placement: { Constraints: [`node.id==${host.node?.id}`] },
    // The service itself may have reserved all that the node has.
    Resources: { Limits: objectAt(objectAt(template, "Resources"), "Limits") },
  };
  return { ...run, Labels: { ...objectAt(run, "Labels"), ...scratchLabels(name) }, TaskTemplate };
}

/** Gives each of the service's mounts a stand-in, a scratch volume, or no right to write. Sockets and devices are left out. */
async function mountsFor(
  context: LiveCluster,
  run: RunSpec,
  { host, standIns }: Trial,
  signal: AbortSignal,
): Promise<readonly RawObject[]> {
  const container = objectAt(objectAt(run, "TaskTemplate"), "ContainerSpec");
  const all = objects.parse(container["Mounts"]);
  const Labels = scratchLabels(String(run["Name"]));
  const mounts = all.filter((one) => one["Type"] === "tmpfs");
  for (const [index, mount] of mountsOf(run).entries()) {
    const raw = all.find((one) => one["Target"] === mount.target) ?? {};
    const { NoCopy, Subpath } = objectAt(raw, "VolumeOptions");
    const at = { Target: mount.target, ReadOnly: mount.isReadOnly };
    const scratch = `${run["Name"]}-${index}`;
    const volume = (Source: string, options: RawObject = {}): RawObject => ({
      ...at,
      Type: "volume",
      Source,
      VolumeOptions: { NoCopy, Subpath, Labels, ...options },
    });
    const script = async (text: string): Promise<string> => {
      const job = { title: `prepare ${mount.target} for a throwaway task`, text: `set -e\n${text}` };
      return field((await runJob(context, host.session.connection, job, signal)).fields, "is");
    };
    const standIn = standIns.find((one) => one.mounts.some(({ target }) => target === mount.target));
    if (standIn) {
      const { site, stage, isEmpty } = standIn;
      const device = `${stage}/_data`;
      const user = /^\d+(?::\d+)?$/.exec(String(container["User"]))?.[0];
      const needsOwner = isEmpty && !site.hasOwner;
      const isOwned = needsOwner && user && mount.hostPath;
      if (isOwned) await script(quoteCommand(["chown", user, device]));
      // Docker gives an empty volume the owner of the image's folder.
      const DriverConfig = { Name: "local", Options: { type: "none", o: "bind", device } };
      if (isOwned || (mount.kind === "bind" && !needsOwner)) mounts.push({ ...at, Type: "bind", Source: device });
      else mounts.push(site.stagedVolume ? volume(site.stagedVolume) : volume(scratch, { DriverConfig }));
      continue;
    }
    const labels = Object.entries(Labels).map(([key, value]) => `--label=${key}=${value}`);
    const is = await script(`path=${quoteArgument(mount.hostPath ?? host.get(mount.source)?.path ?? "")}
[ -e "$path" ] || exit 0
[ ! -f "$path" ] || { say is read; exit; }
[ -d "$path" ] || { say is special; exit; }
size=$(if ${mount.isLocal}; then timeout 10 du -skx "$path/" | cut -f 1; fi)
[ "\${size:-${mostCopiedKiB}}" -lt ${mostCopiedKiB} ] || size=
if [ -z "$size" ] && ${mount.isReadOnly} && [ -z "$(find "$path/" -maxdepth 3 -type s -print -quit)" ]; then say is read; exit; fi
copy=$(docker volume inspect -f '{{.Mountpoint}}' "$(docker volume create ${labels.join(" ")} ${scratch})")
[ -z "$size" ] || cp -ax "$path/." "$copy" || :
chown --reference="$path/" "$copy"; chmod --reference="$path/" "$copy"`);
    if (is !== "special") mounts.push(is === "read" ? { ...raw, ReadOnly: true } : volume(scratch));
  }
  return mounts;
}

/** Removes a trial's network, and those that killed commands have left. The swarm refuses that for one that is in use. */
async function removeNetworks({ deps }: LiveCluster, calls: Requests, own: string, signal: AbortSignal): Promise<void> {
  const schema = z.object({ Id: z.string(), Name: z.string(), Created: z.string() });
  for (const { Id, Name, Created } of await calls.list(`/networks${filtered({ label: [runLabel] })}`, schema, signal)) {
    const remove = (): Promise<boolean> =>
      calls.delete(`/networks/${Id}`, signal).then(
        () => true,
        (error: unknown) => isBeltError(error, "engine.missing"),
      );
    if (Name === own) for (let left = 20; left > 0 && !(await remove()); left -= 1) await deps.clock.sleep(250, signal);
    else if (deps.clock.now() - Date.parse(Created) > 30_000) await remove();
  }
}

const imageSchema = z.object({ Config: z.record(z.string(), z.unknown()).catch({}) });

/**
 * belt runs the health check itself, because the swarm would kill a task that fails it during a load. The check alone is not enough: the
 * temporary server with which a database's image sets up its files passes it too, but listens on no outer address.
 */
async function awaitReady(
  context: LiveCluster,
  { host, service, container }: Trial & Pick<Sandbox, "container">,
  timeoutMs: number | undefined,
  signal: AbortSignal,
): Promise<Start> {
  const { calls, connection } = host.session;
  const { Image } = await calls.get(`/containers/${container}/json`, z.object({ Image: z.string() }), signal);
  const { Config: image } = await calls.get(`/images/${Image}/json`, imageSchema, signal);
  const own = objectAt(objectAt(service.spec, "TaskTemplate"), "ContainerSpec");
  const health = { ...objectAt(image, "Healthcheck"), ...objectAt(own, "Healthcheck") };
  const [kind = "NONE", ...words] = strings.parse(health["Test"]);
  const check = kind === "NONE" ? undefined : [...(kind === "CMD" ? [] : ["/bin/sh", "-c"]), ...words];
  const secondsOf = (key: string, usual: number): number => Math.ceil(Number(health[key]) / 1e9) || usual;
  const patience = check
    ? secondsOf("StartPeriod", 0) + secondsOf("Interval", 30) * (Number(health["Retries"]) || 3)
    : 0;
  const seconds = Math.ceil((timeoutMs ?? Math.min(Math.max(60, patience) * 1000, 2 * usualStartMs)) / 1000);
  const hasPort = Object.keys(objectAt(image, "ExposedPorts")).some((port) => port.endsWith("/tcp"));
  const text = `start=$(date +%s)
while :; do
  lasted=$(($(date +%s) - start))
  state=$(docker inspect -f '{{.State.Pid}} {{.State.ExitCode}}' ${container}) || exit 1
  set -- $state
  [ $1 != 0 ] || { say code $2; docker logs --tail 3 ${container}; exit 0; }
  port=$(cat /proc/$1/net/tcp* 2>/dev/null | awk '$4 == "0A" && $2 !~ /7F:|^0+1000000:/ { print "yes"; exit }')
  lacks=port
  if [ -n "$port" ] || { ${!hasPort} && [ $lasted -ge ${timeoutMs === undefined ? 5 : 15} ]; }; then
    lacks=health
    ${check ? `timeout --foreground ${secondsOf("Timeout", 30)} ${quoteCommand(["docker", "exec", container, ...check])} >/dev/null 2>&1` : ":"} && lacks=
  fi
  if [ $lasted -ge 5 ] && { [ -z "$lacks" ] || [ $lasted -ge ${seconds} ]; }; then break; fi
  sleep 1
done
say lacks "$lacks"; say port "$port"`;
  const job = { title: `start a throwaway task of ${service.name}`, text };
  const { fields, output } = await runJob(context, connection, job, signal);
  if (fields.has("code")) {
    const said = visibleLine(output.trim().replaceAll("\n", "; ").slice(-400));
    return { state: "exited", text: `exited with code ${field(fields, "code")}${said && ` (${said})`}` };
  }
  const lack = { port: "opened no port", health: "did not pass its health check" }[field(fields, "lacks")];
  if (lack) return { state: "unready", text: `${lack} within ${seconds} s` };
  const unchecked = `${field(fields, "port") ? "opened its port" : "kept running for 5 s"} (it has no health check)`;
  return { state: "ready", text: check ? "passed its health check" : unchecked };
}
