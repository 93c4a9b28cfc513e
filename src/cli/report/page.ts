import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { count, durationText } from "../arguments/units.ts";
import { exitCodes } from "../exit-code.ts";
import { type Html, html } from "./html.ts";
import { failedSpans, type Run, type Span, slowestPath } from "./run.ts";
import { style } from "./style.ts";

/** Shorter waits before the first step are not listed. */
const noticeableMs = 100;

/** A whole page about one run, without scripts, and without anything from elsewhere. */
export function reportPage(run: Run): string {
  const path = slowestPath(run.spans);
  const title = `belt ${run.command}${run.cluster === undefined ? "" : ` · ${run.cluster}`}`;
  const page = html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>${title}</title>
<style>${style}</style>
</head>
<body>
${heading(run)}
<main>
${failures(run)}
${timeline(run, new Set(path))}
<div class="beside">${pathTable(run, path)}${phaseTable(run)}</div>
${notes(run)}
</main>
</body>
</html>
`;
  return page.toString();
}

function heading(run: Run): Html {
  const [mark, text] = resultOf(run);
  const date = new Date(run.from).toISOString().slice(0, 19).replace("T", " ");
  const machines = new Set(run.spans.flatMap(({ category, thread }) => (category === "phase" ? [thread] : [])));
  const facts = [
    `${date} UTC`,
    short(run.to - run.from),
    machines.size === 0 ? undefined : count(machines.size, "machine"),
    run.provider,
  ].filter((fact) => fact !== undefined);
  return html`<header>
<h1>belt ${run.command} <span>${run.cluster}</span></h1>
<p><strong class="${mark}">${text}</strong> ${facts.map((fact) => html`<span>${fact}</span> `)}</p>
</header>`;
}

function resultOf({ end, spans }: Run): readonly [mark: string, text: string] {
  if (end) return end.exitCode === exitCodes.done ? ["good", "Done"] : ["bad", endText(end.exitCode)];
  if (spans.some(({ args }) => args.failed !== undefined)) return ["bad", "Failed"];
  return spans.some(({ args }) => args.unfinished) ? ["bad", "Not finished"] : ["good", "Done"];
}

function endText(exitCode: number): string {
  const word =
    exitCode === exitCodes.partial ? "Partly done" : exitCode === exitCodes.interrupted ? "Interrupted" : "Failed";
  return `${word} (exit code ${exitCode})`;
}

/** Each distinct failure once, with its machines. */
function failures({ spans, end }: Run): Html | undefined {
  const failed = failedSpans({ spans });
  const alike = Map.groupBy(failed, ({ name, thread, args }) => `${name} ${args.message?.replaceAll(thread, "")}`);
  const items = [...alike.values()].map((same) => {
    const [{ name, args } = { name: "", args: {} }] = same;
    return failure(
      `${compressNames(same.map(({ thread }) => thread))} failed in the phase “${name}”`,
      args.message,
      args.hint,
    );
  });
  if (end?.error) items.push(failure("The command did not finish", end.error.message, end.error.hint));
  if (!end && spans.some(({ args }) => args.unfinished))
    items.push(
      failure("The command did not finish", "It was killed, or is still running.", "belt status says how to resume."),
    );
  return items.length === 0 ? undefined : html`<section class="failures"><h2>What failed</h2>${items}</section>`;
}

function failure(what: string, message: string | undefined, hint: string | undefined): Html {
  const next = hint === undefined ? undefined : html`<p><b>Next:</b> ${hint}</p>`;
  return html`<article><h3>${what}</h3><pre>${message}</pre>${next}</article>`;
}

function pathTable({ from, to }: Run, path: readonly Span[]): Html | undefined {
  const [first] = path;
  if (!first) return undefined;
  const sum = path.reduce((all, { start, end }) => all + end - start, 0);
  const row = (start: number, where: string, what: string, ms: number): Html =>
    html`<tr><td>${short(start - from)}</td><th>${where}</th><th>${what}</th><td>${short(ms)}</td>
<td class="share"><i style="width:${((100 * ms) / (to - from)).toFixed(1)}%"></i></td></tr>
`;
  const before =
    first.start - from >= noticeableMs ? row(from, "", "before the first step", first.start - from) : undefined;
  return html`<section><h2>Slowest path</h2>
<p>Each step began when the one above it had ended. From the first step on, they took ${short(sum)} of ${short(to - from)}. To make the
run faster, make one of them faster.</p>
<div class="scroll"><table><thead><tr><td>At</td><th>Where</th><th>Step</th><td>Took</td><td></td></tr></thead>
<tbody>${before}${path.map(({ start, end, thread, name }) => row(start, thread, name, end - start))}</tbody></table></div></section>`;
}

function phaseTable({ spans }: Run): Html | undefined {
  const phases = Map.groupBy(
    spans.filter(({ category }) => category === "phase"),
    ({ name }) => name,
  );
  if (phases.size === 0) return undefined;
  const rows = [...phases].map(([name, same]) => {
    const sorted = same.toSorted((a, b) => a.end - a.start - (b.end - b.start));
    const [median, slowest] = [sorted[Math.floor((sorted.length - 1) / 2)], sorted.at(-1)];
    const changed = same.filter(({ args }) => args.effect === "changed").length;
    return html`<tr><th>${name}</th><td>${same.length}</td><td>${changed}</td><td>${took(median)}</td><td>${took(slowest)}</td><th>${slowest?.thread}</th></tr>
`;
  });
  return html`<section><h2>Phases</h2>
<p>What they took on the machines. “Changed” counts those on which there was something to do.</p>
<div class="scroll"><table><thead><tr><th>Phase</th><td>Machines</td><td>Changed</td><td>Median</td><td>Slowest</td><th>On</th></tr></thead>
<tbody>${rows}</tbody></table></div></section>`;
}

/** Each distinct note once, with its machines. */
function notes({ notes: all, from }: Run): Html | undefined {
  if (all.length === 0) return undefined;
  const items = [...Map.groupBy(all, ({ text }) => text)].map(([text, same]) => {
    const machines = [...new Set(same.flatMap(({ machine }) => machine ?? []))];
    const who = machines.length === 0 ? undefined : html`<b>${compressNames(machines)}</b> `;
    return html`<li><span>${short((same[0]?.at ?? from) - from)}</span> <div>${who}${text}</div></li>`;
  });
  return html`<section><h2>Notes</h2><ul class="notes">${items}</ul></section>`;
}

function took(span: Span | undefined): string {
  return span ? short(span.end - span.start) : "";
}

/** A duration that stays on one line. */
function short(ms: number): string {
  return durationText(ms).replaceAll(" ", "\u00a0");
}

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
