import type { VNode } from "preact";
import type { Note, Panels } from "../src/cli/ui/messages.ts";
import { Card, Command, useFirst } from "./parts.tsx";
import { type Board, isStale, useNow } from "./state.ts";
import { counted, type Standing, type Tone } from "./words.ts";

const tones: Readonly<Record<Note["kind"], Tone>> = { problem: "bad", unknown: "busy", warning: "busy" };
const ranks: readonly Note["kind"][] = ["problem", "unknown", "warning"];
const marks: Readonly<Record<Tone, string>> = { good: "✓", busy: "!", bad: "!", quiet: "?" };

const troubles: Readonly<Record<string, string>> = {
  "quorum-lost": "The swarm has no quorum",
  locked: "The swarm is locked",
  silent: "No manager answers",
};

/** The verdict in a few words. All is well only if that was checked a moment ago. */
export function verdictOf({ map, health }: Board, nowMs: number): Standing {
  if (!map) return { word: "Asking the swarm…", tone: "quiet" };
  if (!map.data || isStale(map, nowMs)) return { word: "The swarm's state is unknown", tone: "quiet" };
  const { kind } = map.data.swarm;
  if (troubles[kind]) return { word: troubles[kind], tone: "bad" };
  if (kind === "none") return { word: "There is no swarm", tone: "quiet" };
  const count = (wanted: Note["kind"]): number => health?.data?.filter((note) => note.kind === wanted).length ?? 0;
  if (count("problem") > 0) return { word: counted(count("problem"), "problem"), tone: "bad" };
  if (kind === "degraded") return { word: "Not all nodes are well", tone: "bad" };
  if (!health || isStale(health, nowMs)) return { word: "Checking…", tone: "quiet" };
  if (count("unknown") > 0) return { word: "Not everything could be checked", tone: "busy" };
  if (count("warning") > 0) return { word: `Running, with ${counted(count("warning"), "warning")}`, tone: "busy" };
  return { word: "All is well", tone: "good" };
}

/** The verdict, the numbers behind it, and each finding with its fix. */
export function Health({ board }: { readonly board: Board }): VNode {
  const { word, tone } = verdictOf(board, useNow());
  const { map, health, cluster } = board;
  const all = (health?.data ?? []).toSorted((left, right) => ranks.indexOf(left.kind) - ranks.indexOf(right.kind));
  const [notes, more] = useFirst(all, 5, "finding");
  return (
    <Card title="Health" of={health ?? map} class="health">
      <div class="verdict">
        <p class={tone} role="status">
          <i aria-hidden="true">{marks[tone]}</i>
          {word}
        </p>
        {map?.data && <Numbers map={map.data} />}
      </div>
      <ul class="notes">
        {cluster?.error && (
          <Finding
            kind="unknown"
            text={`The provider cannot list the machines, so their last known state is shown: ${cluster.error}`}
          />
        )}
        {notes.map((note) => (
          <Finding key={note.text} {...note} />
        ))}
      </ul>
      {more}
    </Card>
  );
}

function Finding({ kind, text, command, advice }: Note): VNode {
  return (
    <li class={tones[kind]}>
      <b>{kind}</b>
      <p>
        {text}
        {advice && <small>{advice}</small>}
      </p>
      {command && <Command text={command} />}
    </li>
  );
}

function Numbers({ map: { swarm, services, tasks, source } }: { readonly map: Panels["map"] }): VNode {
  const { managers, nodes } = swarm;
  const spare = managers?.mayFail === undefined ? "" : `, ${managers.mayFail} may fail`;
  const whole = services.filter(({ state, ready, desired }) => state === "good" || ready === desired).length;
  const running = tasks.filter(({ state }) => state === "running").length;
  return (
    <ul class="numbers">
      {managers && <Figure has={managers.answering} of={managers.count} what={`managers answer${spare}`} />}
      {nodes && <Figure has={nodes.ready} of={nodes.count} what="nodes ready" />}
      {source === "swarm" && <Figure has={whole} of={services.length} what="services ready" />}
      <Figure has={running} what={source === "swarm" ? "tasks running" : "tasks seen running"} />
    </ul>
  );
}

function Figure({ has, of, what }: { readonly has: number; readonly of?: number; readonly what: string }): VNode {
  return (
    <li>
      <b class={has < (of ?? 0) ? "lacking" : ""}>
        {has.toLocaleString("en")}
        {of !== undefined && <small>/{of.toLocaleString("en")}</small>}
      </b>
      {what}
    </li>
  );
}
