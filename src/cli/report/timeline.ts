import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { count, durationText } from "../arguments/units.ts";
import { type Html, html } from "./html.ts";
import type { Run } from "./run.ts";
import type { Span } from "./spans.ts";

/** How many rows are drawn. */
const mostRows = 50;

/** A row for each machine and for work on the whole cluster, with its steps along the time. */
export function timeline(run: Run, path: ReadonlySet<Span>): Html | undefined {
  if (run.spans.length === 0) return undefined;
  const lengthMs = Math.max(1, run.to - run.from);
  const threads = [...Map.groupBy(run.spans, ({ category, thread }) => `${category} ${thread}`).values()];
  const shown = threads.length <= mostRows ? threads : chosen(threads, path);
  const rows = shown.toSorted(inOrder).map((spans) => row(spans, { from: run.from, lengthMs, path }));
  const kinds = new Set(shown.flat().flatMap((span) => (path.has(span) ? ["path", kindOf(span)] : [kindOf(span)])));
  const legend = Object.entries(meanings).flatMap(([kind, text]) =>
    kinds.has(kind) ? [html`<li class="${kind}">${text}</li>`] : [],
  );
  const left = threads.length - shown.length;
  const which = `These are on the slowest path, failed, or ended last. ${count(left, "more machine")} not shown.`;
  const more = left === 0 ? undefined : html`<p>${which}</p>`;
  return html`<section><h2>Timeline</h2>
<ul class="legend">${legend}</ul>
<div class="timeline">${axis(lengthMs)}${rows}</div>${more}</section>`;
}

/** The kinds of bars, with their meanings. */
const meanings = {
  path: "slowest path",
  changed: "changed something",
  unchanged: "changed nothing",
  failed: "failed",
  unfinished: "not finished",
};

function kindOf({ args }: Span): keyof typeof meanings {
  if (args.failed !== undefined) return "failed";
  if (args.unfinished) return "unfinished";
  return args.effect === "changed" ? "changed" : "unchanged";
}

interface Scale {
  readonly from: number;
  readonly lengthMs: number;
  readonly path: ReadonlySet<Span>;
}

function row(spans: readonly Span[], scale: Scale): Html {
  const name = spans[0]?.thread ?? "";
  return html`<div class="name" title="${name}">${name}</div><div class="track">${spans.map((span) => bar(span, scale))}</div>
`;
}

function bar(span: Span, { from, lengthMs, path }: Scale): Html {
  const { name, start, end, args } = span;
  const how = kindOf(span);
  const title = [
    `${name}: ${durationText(end - start)}`,
    how === "changed" ? "" : how,
    args.detail ?? args.message ?? "",
  ];
  const place = `left:${percent(start - from, lengthMs)};width:${percent(end - start, lengthMs)}`;
  const length = name.length > 7 ? "long" : "short";
  return html`<div class="${how}${path.has(span) ? " path" : ""}" style="${place}" title="${title.filter(Boolean).join(" · ")}"><span class="${length}">${name}</span></div>`;
}

function percent(ms: number, lengthMs: number): string {
  return `${((100 * ms) / lengthMs).toFixed(3)}%`;
}

/** Lines at round times, at most eight. */
function axis(lengthMs: number): Html {
  const steps = [1, 2, 5].flatMap((one) => [-1, 0, 1].map((power) => one * 10 ** power * 1000));
  const minutes = [0.5, 1, 2, 5, 10, 30, 60, 120, 360, 1440].map((one) => one * 60_000);
  const all = [...steps.filter((ms) => ms < 30_000), ...minutes].sort((a, b) => a - b);
  const step = all.find((ms) => lengthMs / ms <= 8) ?? lengthMs;
  const marks = Array.from({ length: Math.floor(lengthMs / step) + 1 }, (_, index) => index * step);
  const lines = marks.map((ms) => {
    const side = ms > 0.92 * lengthMs ? "left" : "right";
    return html`<i class="${side}" style="left:${percent(ms, lengthMs)}"><span>${markText(ms)}</span></i>`;
  });
  return html`<div class="axis">${lines}</div>`;
}

function markText(ms: number): string {
  if (ms < 60_000) return `${ms / 1000} s`;
  const seconds = String((ms % 60_000) / 1000).padStart(2, "0");
  return ms % 60_000 === 0 ? `${ms / 60_000} min` : `${Math.floor(ms / 60_000)}:${seconds}`;
}

/** Work on the cluster comes first, then the machines by their names. */
function inOrder([a]: readonly Span[], [b]: readonly Span[]): number {
  if (!a || !b) return 0;
  return a.category === b.category ? naturalCompare(a.thread, b.thread) : a.category === "work" ? -1 : 1;
}

/** The rows to draw if there are too many. */
function chosen(threads: readonly (readonly Span[])[], path: ReadonlySet<Span>): readonly (readonly Span[])[] {
  const matters = (spans: readonly Span[]): number =>
    Number(spans.some((span) => path.has(span))) * 2 + Number(spans.some(({ args }) => args.failed !== undefined));
  const endOf = (spans: readonly Span[]): number => Math.max(...spans.map(({ end }) => end));
  return threads.toSorted((a, b) => matters(b) - matters(a) || endOf(b) - endOf(a)).slice(0, mostRows);
}
