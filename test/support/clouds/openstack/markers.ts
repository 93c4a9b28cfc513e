import type { Call } from "../call.ts";
import type { Project } from "./state.ts";

/** A page, and the path and query of the next one. */
export interface MarkedPage<T> {
  readonly items: readonly T[];
  readonly next: string | undefined;
}

/**
 * The first page of what comes after a call's marker. It is silently shorter than asked for. A full one leads to a next one, even if
 * that is empty, unless the service `looksAhead`.
 */
export function firstPage<T extends { readonly id: string }>(
  project: Project,
  call: Call,
  rest: readonly T[],
  { looksAhead = false } = {},
): MarkedPage<T> {
  const size = pageSizeFor(project, call);
  const items = rest.slice(0, size);
  const last = items.at(-1);
  if (!last || rest.length < size + Number(looksAhead)) return { items, next: undefined };
  const query = new URLSearchParams(call.query);
  query.set("marker", last.id);
  return { items, next: `${call.path}?${query}` };
}

/** How many items a call gets at most. */
export function pageSizeFor({ pageSize }: Project, { query }: Call): number {
  return Math.min(Number(query.get("limit")) || pageSize, pageSize);
}

/** A page as Nova and Cinder send it. */
export function linked<T>(project: Project, name: string, page: MarkedPage<T>, render: (item: T) => object): object {
  const links = page.next ? { [`${name}_links`]: [{ rel: "next", href: `${project.url}${page.next}` }] } : {};
  return { [name]: page.items.map(render), ...links };
}

/** Whether a value matches a filter's. The database ignores case. */
export function isLike(value: unknown, wanted: string): boolean {
  return String(value).toLowerCase() === wanted.toLowerCase();
}

/** The filters of a call that the cloud heeds. */
export function filtersOf({ ignoresFilters }: Project, { query }: Call): URLSearchParams {
  const filters = new URLSearchParams(ignoresFilters ? "" : query);
  for (const key of ["limit", "marker", "offset", "fields", "sort", "sort_key", "sort_dir", "page_reverse"])
    filters.delete(key);
  return filters;
}
