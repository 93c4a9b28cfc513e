import type { VNode } from "preact";
import type { BalancerPanel, Panels } from "../src/cli/ui/messages.ts";
import type { BackupList, RolloutProgress, WatchActivity } from "../src/ops/overview/types.ts";
import { bytesText } from "../src/util/text/bytes-text.ts";
import { Ago, Card, Command, Status, useFirst } from "./parts.tsx";
import type { Board } from "./state.ts";
import { counted, type Standing, type Tone } from "./words.ts";

/** What is going on: commands, watchers, the balancer and backups. */
export function Activity({ board: { activity, balancer, backups, cluster } }: { readonly board: Board }): VNode {
  const { watch, past = [] } = activity?.data ?? {};
  return (
    <div class="cards">
      <Card title="Changes" of={activity}>
        {activity?.data && <Changes {...activity.data} />}
      </Card>
      {watch && (
        <Card title="Watcher" of={activity}>
          <Watcher watch={watch} past={past} />
        </Card>
      )}
      {balancer && (
        <Card title="Balancer" of={balancer}>
          {balancer.data && <Balancer {...balancer.data} />}
        </Card>
      )}
      <Card title="Backups" of={backups}>
        {backups?.data && <Backups list={backups.data} belt={cluster?.data?.belt ?? "belt"} />}
      </Card>
    </div>
  );
}

function Changes({ lock, interrupted, rollout, unfinished = [], isComplete }: Panels["activity"]): VNode {
  const idle = isComplete
    ? "Nobody is changing the cluster."
    : "No command runs here. Other operators' are unknown without a manager.";
  return (
    <ul class="rows">
      <li>
        {lock ? (
          <>
            <code>{lock.command}</code>
            <Status word="holds the lock" tone="busy" />
            <small>
              {lock.by}, for <Ago at={lock.since} suffix="" />
            </small>
          </>
        ) : (
          <span class="empty">{idle}</span>
        )}
      </li>
      {interrupted && (
        <li>
          <code>{interrupted.command}</code>
          <Status word="interrupted" tone="bad" />
          <small>{interrupted.by}</small>
          {interrupted.next && <Command text={interrupted.next} />}
        </li>
      )}
      {rollout && <Rollout {...rollout} />}
      {unfinished
        .filter(({ kind }) => kind !== "command" && kind !== "rollout")
        .map(({ kind, subject, next }) => (
          <li key={subject}>
            <span>{subject}</span>
            <Status word={kind === "unknown" ? "unknown" : "unfinished"} tone="busy" />
            {next && <Command text={next} />}
          </li>
        ))}
    </ul>
  );
}

function Rollout({ command, state, by, startedAt, done, underWay, failed, left, next }: RolloutProgress): VNode {
  const parts = { good: done, busy: underWay, bad: failed, quiet: left };
  const all = new Set(Object.values(parts).flat()).size;
  const tone: Tone = state === "done" ? "good" : state === "under way" || state === "paused" ? "busy" : "bad";
  const named = (what: string, names: readonly string[]): string =>
    names.length === 0 ? "" : `; ${what} ${names.slice(0, 3).join(", ")}${names.length > 3 ? " and more" : ""}`;
  return (
    <li>
      <code>{command}</code>
      <Status word={state} tone={tone} />
      <span class="progress">
        {Object.entries(parts).map(
          ([kind, { length }]) => length > 0 && <i key={kind} class={kind} style={{ flexGrow: String(length) }} />,
        )}
      </span>
      <small>
        {done.length} of {counted(all, "machine")} done{named("now on", underWay)}
        {named("failed on", failed)}. {by}, <Ago at={startedAt} />
      </small>
      {next && <Command text={next} />}
    </li>
  );
}

function Watcher({ watch, past }: { readonly watch: WatchActivity; readonly past: Panels["activity"]["past"] }): VNode {
  const { watchers, pausedBy, decisions, alerts } = watch;
  const standing: Standing =
    watchers.length === 0
      ? { word: "silent", tone: "bad" }
      : pausedBy
        ? { word: "paused", tone: "busy" }
        : { word: "watching", tone: "good" };
  return (
    <ul class="rows">
      <li>
        <span>{watchers.join(", ") || "No watcher has been heard from"}</span>
        <Status {...standing} />
        {pausedBy && <small>Paused by {pausedBy}</small>}
      </li>
      {decisions.map(({ id, action, machine, reason, failure }) => (
        <li key={id + machine}>
          <b>
            {action} {machine}
          </b>
          <Status word={failure ? "failed" : "open"} tone={failure ? "bad" : "busy"} />
          <small>{failure ? `${reason}: ${failure}` : reason}</small>
        </li>
      ))}
      {past.map(({ id, action, machine, reason, endedMs }) => (
        <li key={id + machine}>
          <span>
            {action} {machine}
          </span>
          <Ago at={endedMs} />
          <small>{reason}</small>
        </li>
      ))}
      {alerts.map((alert) => (
        <li key={alert}>
          <small>Alerted: {alert}</small>
        </li>
      ))}
    </ul>
  );
}

function Balancer({ addresses, ports, targets }: BalancerPanel): VNode {
  const standingOf = ({ state, health }: BalancerPanel["targets"][number]): Standing => {
    if (state !== "in") return { word: state, tone: state === "out" ? "quiet" : "busy" };
    if (health.some(({ status }) => status === "unhealthy")) return { word: "unhealthy", tone: "bad" };
    const isHealthy = health.length > 0 && health.every(({ status }) => status === "healthy");
    return isHealthy ? { word: "healthy", tone: "good" } : { word: "unknown", tone: "busy" };
  };
  const isWell = (target: BalancerPanel["targets"][number]): number => Number(standingOf(target).tone === "good");
  const [shown, more] = useFirst(
    targets.toSorted((left, right) => isWell(left) - isWell(right)),
    6,
    "target",
  );
  return (
    <>
      <ul class="rows">
        <li>
          <code>{addresses.join(", ")}</code>
          <span class="empty">{ports.map(({ port, to }) => `${port} → ${to}`).join(", ")}</span>
        </li>
        {shown.map((target) => (
          <li
            key={target.name}
            title={target.health.map(({ port, status, detail }) => `${port}: ${detail ?? status}`).join("\n")}
          >
            <span>{target.name}</span>
            <Status {...standingOf(target)} />
          </li>
        ))}
      </ul>
      {more}
    </>
  );
}

function Backups({
  list: { place, count, newest, volumesAt },
  belt,
}: {
  readonly list: BackupList;
  readonly belt: string;
}): VNode {
  return (
    <ul class="rows">
      {newest.map(({ name, atMs, bytes }) => (
        <li key={name} title={name}>
          <span>Swarm, {bytesText(bytes)}</span>
          <Ago at={atMs} />
        </li>
      ))}
      {volumesAt && (
        <li>
          <span>All volumes</span>
          <Ago at={volumesAt} />
        </li>
      )}
      <li>
        <small>
          {count === 0 ? "No backup of the swarm" : counted(count, "backup")} in{" "}
          {place === "." ? "the working folder" : place}
        </small>
        {count === 0 && <Command text={`${belt} backup`} />}
      </li>
    </ul>
  );
}
