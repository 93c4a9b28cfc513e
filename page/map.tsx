import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import type { MapMachine, MapNode, MapService, MapTask } from "../src/ops/overview/types.ts";
import { bytesText } from "../src/util/text/bytes-text.ts";
import { type Column, type Filtered, filtered } from "./filter.ts";
import { useMotion } from "./motion.ts";
import { Card, Status, Table, useFirst } from "./parts.tsx";
import { linkTo } from "./route.ts";
import type { Board } from "./state.ts";
import {
  colorOf,
  counted,
  replicasText,
  roleOf,
  serviceStanding,
  shortImage,
  splitName,
  standingOf,
  type Tone,
  taskTone,
} from "./words.ts";

/** Above so many machines, they are a grid and a table. Above so many tasks on one, these are squares, and then only counted. */
const most = { columns: 50, boxes: 12, squares: 120 };

const urgency: readonly Tone[] = ["bad", "busy", "good", "quiet"];

/** What runs where, and the services as its legend. */
export function SwarmMap({ panel, query }: { readonly panel: Board["map"]; readonly query: string }): VNode {
  const map = panel?.data;
  // The same elements are not compared again, so a panel that was only confirmed costs nothing.
  const [machines, services, count] = useMemo(() => {
    if (!map) return [];
    for (const { name } of map.services) colorOf(name); // colors are given in the order of the names
    const shown = filtered(map, query);
    const View = shown.columns.length > most.columns ? Dense : Columns;
    return [
      <View key="machines" shown={shown} />,
      <Services key="services" services={shown.services} />,
      shown.columns.length,
    ];
  }, [map, query]);
  const all = map?.machines.length;
  return (
    <div class="overview">
      <Card
        title="Machines"
        of={panel}
        class="machines"
        aside={
          all !== undefined && (
            <span class="count">
              {count === all ? all : `${count} of ${all}`}
              {map?.source === "swarm" && " · the bars show what is reserved"}
            </span>
          )
        }
      >
        {map?.source === "machines" && map.swarm.kind !== "none" && (
          <p class="hint">No manager can speak for the swarm. This is what each machine says for itself.</p>
        )}
        {machines}
      </Card>
      <Card title="Services" of={panel && { ...panel, error: undefined }} class="services">
        {services}
      </Card>
    </div>
  );
}

function Columns({ shown }: { readonly shown: Filtered }): VNode {
  const { columns, unplaced } = shown;
  return (
    <div class="columns" ref={useMotion(shown)}>
      {columns.map((column) => (
        <MachineColumn key={column.machine.name} {...column} />
      ))}
      <Unplaced tasks={unplaced} />
      {columns.length + unplaced.length === 0 && <p class="empty">No machine or task matches.</p>}
    </div>
  );
}

function MachineColumn({ machine, tasks }: Column): VNode {
  const { name, node, own, state, zone, address } = machine;
  const standing = standingOf(machine);
  return (
    <article class={`column ${standing.tone}`} data-machine={name}>
      <a href={linkTo("machine", name)} class="head">
        <h3 title={name}>{name}</h3>
        <Status {...standing} />
        <small>
          <span class={node?.isLeader ? "leader" : ""}>{roleOf(machine)}</span>
          {state === "foreign" ? " · not belt's" : (zone ?? address) && ` · ${zone ?? address}`}
        </small>
      </a>
      {node && <Reserved node={node} />}
      {own && <p class="says">{own.hasAnswered ? `It is ${own.text}.` : own.text}</p>}
      <Boxes tasks={tasks} />
    </article>
  );
}

function Unplaced({ tasks }: { readonly tasks: readonly MapTask[] }): VNode | null {
  if (tasks.length === 0) return null;
  return (
    <article class="column unplaced">
      <div class="head">
        <h3>Without a node</h3>
        <small>{counted(tasks.length, "task")}</small>
      </div>
      <Boxes tasks={tasks} />
    </article>
  );
}

/** How much of a node its tasks have reserved. */
export function Reserved({ node: { cpus, memoryBytes } }: { readonly node: MapNode }): VNode | null {
  if (cpus.all === 0 || memoryBytes.all === 0) return null; // it has not reported yet
  const meter = ({ all, reserved }: MapNode["cpus"], text: (amount: number) => string, unit: string): VNode => (
    <span
      class="meter"
      title={`${text(reserved)} of ${text(all)}${unit} reserved`}
      style={{ "--share": String(reserved / all) }}
    >
      {Math.round((100 * reserved) / all)}% of {text(all)}
      {unit}
    </span>
  );
  return (
    <div class="meters">
      {meter(cpus, (amount) => String(Math.round(amount * 100) / 100), " CPU")}
      {meter(memoryBytes, bytesText, "")}
    </div>
  );
}

function Boxes({ tasks }: { readonly tasks: readonly MapTask[] }): VNode {
  const isSmall = tasks.length > most.boxes;
  const left = tasks.length - most.squares;
  const shown = left > 0 ? byUrgency(tasks, taskTone).slice(0, most.squares) : tasks;
  return (
    <div class={isSmall ? "squares" : "boxes"}>
      {shown.map((task) => (
        <Box key={task.id} task={task} />
      ))}
      {left > 0 && <small>+{left}</small>}
    </div>
  );
}

function Box({ task }: { readonly task: MapTask }): VNode {
  const { id, name, service, state, image = "", reason } = task;
  const [stack, own] = splitName(service);
  const slot = name.slice(service.length);
  return (
    <a
      href={linkTo("service", service)}
      class={`task ${taskTone(task)}`}
      style={colorOf(service)}
      data-task={id}
      data-slot={name}
      title={[`${name}: ${state}`, image, reason].filter(Boolean).join("\n")}
    >
      <b>
        <span>{stack}</span>
        {own}
        <span>{/^\.\d+$/.test(slot) && slot}</span>
      </b>
      <small>{state === "running" && image ? shortImage(image) : state}</small>
    </a>
  );
}

function Dense({ shown: { columns, unplaced } }: { readonly shown: Filtered }): VNode {
  const busiest = Math.max(1, ...columns.map(({ tasks }) => tasks.length));
  const toneOf = ({ machine, tasks }: Column): Tone => {
    const { tone } = standingOf(machine);
    return tone === "good" && tasks.some((task) => taskTone(task) === "bad") ? "busy" : tone;
  };
  const [rows, more] = useFirst(byUrgency(columns, toneOf), 15, "machine");
  return (
    <>
      {/* The table has the same for the keyboard and for screen readers. */}
      <div class="grid" aria-hidden="true">
        {columns.map((column) => {
          const { machine, tasks } = column;
          const text = `${machine.name}: ${standingOf(machine).word}, ${counted(tasks.length, "task")}`;
          return (
            <a
              key={machine.name}
              href={linkTo("machine", machine.name)}
              tabIndex={-1}
              title={text}
              class={`${toneOf(column)} ${machine.role}`}
              style={{ "--share": String(tasks.length / busiest) }}
            >
              {machine.name}
            </a>
          );
        })}
      </div>
      <p class="legend">
        A stronger green means more tasks, and a round cell is a manager. The table begins with the red and amber ones.
      </p>
      <Unplaced tasks={unplaced} />
      <Table heads={["Machine", "Status", "Role", "Reserved", "Tasks"]}>
        {rows.map(({ machine, tasks }) => (
          <Row key={machine.name} machine={machine} tasks={tasks} />
        ))}
      </Table>
      {more}
    </>
  );
}

function Row({ machine, tasks }: { readonly machine: MapMachine; readonly tasks: readonly MapTask[] }): VNode {
  const shown = byUrgency(tasks, taskTone).slice(0, 2 * most.boxes);
  return (
    <tr data-machine={machine.name}>
      <td>
        <a href={linkTo("machine", machine.name)}>{machine.name}</a>
      </td>
      <td>
        <Status {...standingOf(machine)} />
      </td>
      <td>{roleOf(machine)}</td>
      <td>{machine.node ? <Reserved node={machine.node} /> : machine.own?.text}</td>
      <td>
        <div class="squares">
          {shown.map((task) => (
            <Box key={task.id} task={task} />
          ))}
          {tasks.length > shown.length && <small>+{tasks.length - shown.length}</small>}
        </div>
      </td>
    </tr>
  );
}

function Services({ services }: { readonly services: readonly MapService[] }): VNode {
  const step = 20;
  // A short list keeps its order. In a long one, what is wrong must not hide behind the button.
  const ordered = services.length > step ? byUrgency(services, (one) => serviceStanding(one).tone) : services;
  const [shown, more] = useFirst(ordered, step, "service");
  return (
    <>
      {shown.map((service) => {
        const { name, ready, desired } = service;
        const [stack, own] = splitName(name);
        const { word, tone } = serviceStanding(service);
        return (
          <a
            key={name}
            href={linkTo("service", name)}
            class={`service ${tone}`}
            title={`${name}: ${word}`}
            style={{ ...colorOf(name), "--share": String(desired ? ready / desired : 0) }}
          >
            <b>
              <span>{stack}</span>
              {own}
            </b>
            {(tone === "bad" || tone === "busy") && <small>{word}</small>}
            <span class="replicas">{replicasText(service)}</span>
          </a>
        );
      })}
      {services.length === 0 && <p class="empty">No services.</p>}
      {more}
    </>
  );
}

function byUrgency<Item>(items: readonly Item[], toneOf: (item: Item) => Tone): readonly Item[] {
  const groups = Map.groupBy(items, toneOf);
  return urgency.flatMap((tone) => groups.get(tone) ?? []);
}
