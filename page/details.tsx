import type { VNode } from "preact";
import { changeText } from "../src/cli/commands/stacks/history.ts";
import type { MapTask } from "../src/ops/overview/types.ts";
import type { StackRevision } from "../src/swarm/stacks/types.ts";
import { Logs } from "./logs.tsx";
import { Reserved } from "./map.tsx";
import { Ago, Card, Facts, Status, Table, useFirst } from "./parts.tsx";
import { linkTo, type Route } from "./route.ts";
import type { Board } from "./state.ts";
import {
  colorOf,
  replicasText,
  roleOf,
  serviceStanding,
  shortImage,
  standingOf,
  type Tone,
  taskTone,
} from "./words.ts";

interface Props {
  readonly board: Board;
  readonly route: Route;
}

/** One service: its tasks, logs, settings and revisions. */
export function ServiceView({ board: { map, revisions }, route: { name, query } }: Props): VNode {
  const service = map?.data?.services.find((one) => one.name === name);
  const { mode, reason, ports = [], mounts = [], constraints = [] } = service ?? {};
  const isOwn = ({ images }: StackRevision): boolean => images?.some((one) => one.service === name) ?? false;
  const [stack, history] = Object.entries(revisions?.data ?? {}).find(([, all]) => all.some(isOwn)) ?? [];
  const [recent, older] = useFirst(history ?? [], 2, "revision");
  const lines = (texts: readonly string[]): VNode[] => texts.map((text) => <code key={text}>{text}</code>);
  const absent =
    map?.data?.source === "swarm" ? "The swarm has no such service." : "No machine reports a task of this service.";
  return (
    <>
      <div class="title" style={colorOf(name)}>
        <i />
        <h1>{name}</h1>
        {service && (
          <Status
            word={`${replicasText(service)} · ${serviceStanding(service).word}`}
            tone={serviceStanding(service).tone}
          />
        )}
      </div>
      <div class="overview wide">
        <Card title="Tasks" of={map}>
          {reason && <p class="hint">{reason}</p>}
          {service ? (
            <Tasks tasks={map?.data?.tasks.filter((task) => task.service === name) ?? []} />
          ) : (
            <p class="empty">{absent}</p>
          )}
        </Card>
        <div class="stack">
          {mode && (
            <Card title="Service" of={map}>
              <Facts
                of={{
                  Mode: mode,
                  Ports: lines(
                    ports.map(
                      ({ port, mode }) => `${port} ${mode === "mesh" ? "on all nodes" : "on its tasks' nodes"}`,
                    ),
                  ),
                  Volumes: lines(
                    mounts.map(
                      ({ type, source, target, isReadOnly }) =>
                        `${source || type} → ${target}${isReadOnly ? " (read-only)" : ""}`,
                    ),
                  ),
                  Placement: lines(constraints),
                }}
              />
            </Card>
          )}
          {history && (
            <Card title={`History of ${stack}`} of={revisions}>
              <ul class="rows">
                {recent.map((revision) => (
                  <Revision key={revision.number} revision={revision} service={name} />
                ))}
              </ul>
              {older}
            </Card>
          )}
        </div>
      </div>
      <Logs service={name} query={query} />
    </>
  );
}

const revisionTones: Readonly<Record<StackRevision["state"], Tone>> = {
  good: "good",
  unfinished: "busy",
  failed: "bad",
};

function Revision({ revision, service }: { readonly revision: StackRevision; readonly service: string }): VNode {
  const { number, state, by, at, restores, changes } = revision;
  const change = changes?.find((one) => one.service === service);
  const short = (image: string | null): string | null => image && shortImage(image);
  // Without their registry and path, unless only those differ.
  const brief = change &&
    short(change.from) !== short(change.to) && { ...change, from: short(change.from), to: short(change.to) };
  return (
    <li>
      <b>
        Revision {number}
        {restores !== undefined && `, back to ${restores}`}
      </b>
      <Status word={state} tone={revisionTones[state]} />
      {change && <code class="line">{changeText(brief || change)}</code>}
      <small>
        {by || "not by belt"}, <Ago at={at} />
      </small>
    </li>
  );
}

/** One machine: its tasks and what is known of it. */
export function MachineView({ board: { map }, route: { name } }: Props): VNode {
  const machine = map?.data?.machines.find((one) => one.name === name);
  const { node, own } = machine ?? {};
  return (
    <>
      <div class="title">
        <h1>{name}</h1>
        {machine && <Status {...standingOf(machine)} />}
      </div>
      <div class="overview wide">
        <Card title="Tasks" of={map}>
          {machine ? (
            <Tasks tasks={map?.data?.tasks.filter((task) => task.machine === name) ?? []} />
          ) : (
            <p class="empty">The cluster has no such machine.</p>
          )}
        </Card>
        {machine && (
          <Card title="Machine" of={map}>
            <Facts
              of={{
                Role: roleOf(machine),
                [own?.hasAnswered ? "It says" : "Asked"]: own?.text,
                Group: machine.group,
                Address: machine.address,
                Size: machine.size,
                Zone: machine.zone,
                Engine: node?.engineVersion,
                Availability: node?.availability,
                Reserved: node && <Reserved node={node} />,
                Labels: Object.entries(node?.labels ?? {}).map((label) => (
                  <code key={label[0]}>{label.join("=")}</code>
                )),
              }}
            />
          </Card>
        )}
      </div>
    </>
  );
}

function Tasks({ tasks }: { readonly tasks: readonly MapTask[] }): VNode {
  const isWell = (task: MapTask): number => Number(taskTone(task) === "good");
  const [shown, more] = useFirst(
    tasks.toSorted((left, right) => isWell(left) - isWell(right)),
    10,
    "task",
  );
  if (tasks.length === 0) return <p class="empty">No tasks.</p>;
  return (
    <>
      <Table heads={["Task", "Machine", "State", "For", "Image"]}>
        {shown.map((task) => (
          <tr key={task.id}>
            <td>
              <a href={linkTo("service", task.service)} title={task.id}>
                {task.name}
              </a>
            </td>
            <td>{task.machine ? <a href={linkTo("machine", task.machine)}>{task.machine}</a> : "none"}</td>
            <td class="wraps">
              <Status word={task.state} tone={taskTone(task)} />
              {task.reason && <small>{task.reason}</small>}
            </td>
            <td>{task.updatedMs !== undefined && <Ago at={task.updatedMs} suffix="" />}</td>
            <td title={task.image}>
              <code>{shortImage(task.image ?? "")}</code>
            </td>
          </tr>
        ))}
      </Table>
      {more}
    </>
  );
}
