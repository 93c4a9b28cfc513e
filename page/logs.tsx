import Anser from "anser";
import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { LogMessage } from "../src/cli/ui/messages.ts";
import { readStream, whileVisible } from "./connection.ts";
import { type Line, LogBuffer } from "./log-buffer.ts";
import { colorOfSlot, counted } from "./words.ts";

/** How many lines are drawn. The search sees all that are kept. */
const drawnLines = 500;

/** How often the lines are drawn at most, and how soon a stream that has ended is opened again; in milliseconds. */
const everyMs = { draw: 200, retry: 10_000 };

// biome-ignore lint/suspicious/noControlCharactersInRegex: it matches the sequences for colors
const colors = /\u001b\[[\d;]*m/g;

/** The merged logs of a service. They follow the end until the reader scrolls up. */
export function Logs({ service, query }: { readonly service: string; readonly query: string }): VNode {
  const { buffer, count, isLive } = useLog(service);
  const [pausedAt, setPausedAt] = useState<number>();
  const pane = useRef<HTMLDivElement>(null);
  const wanted = query.toLowerCase();
  const drawn = useMemo(() => new WeakMap<Line, VNode>(), [wanted]);
  const { rows, found } = useMemo(() => {
    const matching = wanted === "" ? buffer.lines : buffer.lines.filter((line) => textOf(line).includes(wanted));
    const rowOf = (line: Line): VNode => {
      const row = drawn.get(line) ?? <Row key={line.key} line={line} wanted={wanted} />;
      drawn.set(line, row);
      return row;
    };
    return { rows: matching.slice(-drawnLines).map(rowOf), found: matching.length };
  }, [wanted, pausedAt ?? count]);
  useLayoutEffect(() => {
    if (pausedAt === undefined) pane.current?.scrollTo(0, pane.current.scrollHeight);
  }, [rows, pausedAt]);
  const onScroll = (): void => {
    const { scrollHeight = 0, scrollTop = 0, clientHeight = 0 } = pane.current ?? {};
    setPausedAt(scrollHeight - scrollTop - clientHeight < 24 ? undefined : (pausedAt ?? count));
  };
  const part = found > drawnLines ? `the last ${drawnLines} of ` : "";
  return (
    <section class={`card logs ${isLive ? "" : "stale"}`} aria-label="Logs">
      <header>
        <h2>Logs</h2>
        <span class="count">{part + counted(found, wanted ? "matching line" : "line")}</span>
        {pausedAt !== undefined && (
          <button type="button" onClick={() => setPausedAt(undefined)}>
            Paused, {counted(count - pausedAt, "new line")}: follow
          </button>
        )}
        <span class="age">{isLive ? "live" : "stale · not connected"}</span>
      </header>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it */}
      <div class="pane" ref={pane} onScroll={onScroll} tabIndex={0} role="log" aria-live="off">
        {rows}
      </div>
    </section>
  );
}

function useLog(service: string): { readonly buffer: LogBuffer; readonly count: number; readonly isLive: boolean } {
  const buffer = useMemo(() => new LogBuffer(), [service]);
  const [count, setCount] = useState(0);
  const [isLive, setLive] = useState(true);
  useEffect(() => {
    const timer = setInterval(() => setCount(buffer.count), everyMs.draw);
    const take = (message: LogMessage): void =>
      "lines" in message ? buffer.add(message.lines) : buffer.note(message.notice);
    const stop = whileVisible(async (signal) => {
      setLive(true);
      const search = new URLSearchParams({ service, since: buffer.resume() });
      await readStream(`/api/logs?${search}`, take, signal).finally(() => signal.aborted || setLive(false));
    }, everyMs.retry);
    return () => {
      clearInterval(timer);
      stop();
    };
  }, [service]);
  return { buffer, count, isLive };
}

function textOf({ task, node, text }: Line): string {
  return `${task}@${node} ${text.replace(colors, "")}`.toLowerCase();
}

function Row({ line: { time, task, node, text }, wanted }: { readonly line: Line; readonly wanted: string }): VNode {
  if (task === "") return <p class="notice">{text}</p>;
  const slot = task.slice(task.indexOf(".") + 1);
  return (
    <p>
      <time title={time}>{new Date(time).toLocaleTimeString("en-GB")}</time>
      <b style={colorOfSlot(slot)} title={`${task} on ${node}`}>
        {slot === node ? node : `${slot}@${node}`}
      </b>
      <span>{Anser.ansiToJson(text, { remove_empty: true }).map((part) => styled(part, wanted))}</span>
    </p>
  );
}

function styled({ content, fg, bg, decorations }: Anser.AnserJsonEntry, wanted: string): VNode {
  const style = { ...(fg && { "--fg": `rgb(${fg})` }), ...(bg && { "--bg": `rgb(${bg})` }) };
  const classes = [fg && "fg", bg && "bg", ...decorations].filter(Boolean).map((name) => `ansi-${name}`);
  return (
    <span class={classes.join(" ")} style={style}>
      {marked(content, wanted)}
    </span>
  );
}

function marked(text: string, wanted: string): (string | VNode)[] {
  if (wanted === "") return [text];
  const pattern = new RegExp(`(${wanted.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")})`, "i");
  return text.split(pattern).map((part, index) => (index % 2 === 1 ? <mark key={index}>{part}</mark> : part));
}
