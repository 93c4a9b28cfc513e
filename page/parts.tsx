import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { isStale, type Panel, useNow } from "./state.ts";
import { counted, durationText, type Standing } from "./words.ts";

interface CardProps {
  readonly title: string;
  /** What its content was read with. */
  readonly of: Panel<unknown> | undefined;
  readonly class?: string;
  readonly aside?: ComponentChildren;
  readonly children: ComponentChildren;
}

/** A panel with its age. Stale content fades, under the reason if one is known. */
export function Card({ title, of, class: kind = "", aside, children }: CardProps): VNode {
  const nowMs = useNow();
  const stale = of !== undefined && isStale(of, nowMs);
  const ageMs = of?.readMs === undefined ? undefined : nowMs - of.readMs;
  const age = ageMs === undefined ? "" : ageMs < 2000 ? "just now" : `${durationText(ageMs)} ago`;
  return (
    <section class={`card ${kind} ${stale ? "stale" : ""}`} aria-label={title}>
      <header>
        <h2>{title}</h2>
        {aside}
        <span class="age">{stale && age ? `stale · ${age}` : age}</span>
      </header>
      {of?.error && <p class="why-stale">Cannot be read now: {of.error}</p>}
      <div class="content">{of === undefined ? <p class="empty">Asking…</p> : children}</div>
    </section>
  );
}

export function Status({ word, tone }: Standing): VNode {
  return <span class={`status ${tone}`}>{word}</span>;
}

/** How long ago something was; the exact time is its tooltip. */
export function Ago({ at, suffix = " ago" }: { readonly at: string | number; readonly suffix?: string }): VNode {
  const time = new Date(at);
  return <time title={time.toLocaleString()}>{durationText(useNow() - time.getTime()) + suffix}</time>;
}

/** A command, which a click copies. */
export function Command({ text }: { readonly text: string }): VNode {
  const [outcome, setOutcome] = useState("copy");
  const copy = async (): Promise<void> => {
    setOutcome(
      await navigator.clipboard.writeText(text).then(
        () => "copied",
        () => "not copied",
      ),
    );
    setTimeout(() => setOutcome("copy"), 1500);
  };
  return (
    <span class="command">
      <code>{text}</code>
      <button type="button" onClick={copy} aria-label={`Copy ${text}`} aria-live="polite">
        {outcome}
      </button>
    </span>
  );
}

/** The first items of a long list, and a button for more. */
export function useFirst<Item>(items: readonly Item[], step: number, noun: string): [readonly Item[], VNode | null] {
  const [count, setCount] = useState(step);
  const left = items.length - count;
  const more = (
    <button type="button" class="more" onClick={() => setCount(count + Math.max(step, 50))}>
      {counted(left, `more ${noun}`)}
    </button>
  );
  return [items.slice(0, count), left > 0 ? more : null];
}

export function Table({
  heads,
  children,
}: {
  readonly heads: readonly string[];
  readonly children: ComponentChildren;
}): VNode {
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            {heads.map((head) => (
              <th key={head}>{head}</th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

/** Names with their values, without those that have none. */
export function Facts({ of }: { readonly of: Readonly<Record<string, ComponentChildren>> }): VNode {
  const facts = Object.entries(of).filter(([, value]) => (Array.isArray(value) ? value.length > 0 : value));
  return (
    <dl>
      {facts.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
