import { isIP } from "node:net";
import { CsvError, parse } from "csv-parse/sync";
import type { Account } from "../account.ts";
import { meaningOf } from "../host-fields.ts";
import { checkCount, mostHosts } from "../limits.ts";
import { type Found, mentionsInRow } from "../mentions.ts";
import { isHost } from "./lines.ts";

interface Row {
  /** The line on which it begins. */
  readonly line: number;
  readonly cells: readonly string[];
  readonly isComment: boolean;
}

/** How many rows of titles and notes may stand above the heading. */
const mostTitles = 30;

/**
 * The hosts in a table with a heading: CSV with any usual delimiter, or aligned columns as `docker-machine ls` prints them.
 * `undefined` if no row is a heading.
 *
 * @throws BeltError `usage.invalid` for a quote that is not closed.
 */
export function readTable(text: string, account: Account, { needsDelimiter = false } = {}): Found | undefined {
  const rows = delimitedRows(text, account) ?? (needsDelimiter ? undefined : alignedRows(text));
  const heading = rows && headingIn(rows);
  if (!rows || !heading) return undefined;
  const body = rows.filter(
    ({ line, cells, isComment }) => !isComment && line > heading.line && cells.join() !== heading.cells.join(),
  );
  checkCount(account.name, body.length);
  for (const { line, cells, isComment } of rows)
    if (isComment) account.leftOut.add(`line ${line} (a comment)`);
    else if (line < heading.line && cells.some(isHost)) account.leftOut.add(`line ${line} (above the heading)`);
  const firsts = new Map([...heading.cells.entries()].map(([index, name]) => [name, index] as const).toReversed());
  const names = heading.cells.map((name, index) => (firsts.get(name) === index ? name : ""));
  return {
    mentions: body.flatMap(({ line, cells }) => mentionsInRow(fieldsOf(names, cells), `line ${line}`, account)),
  };
}

function fieldsOf(names: readonly string[], cells: readonly string[]): object {
  // Beside an IP address, a single word under "Host" is the machine's name.
  const hasIp = cells.some((cell, index) => isIP(cell) !== 0 && /^(?:public.?)?ip/i.test(names[index] ?? ""));
  const isName = (name: string, cell: string): boolean =>
    hasIp && /^host$/i.test(name) && !isHost(cell) && !names.some((other) => meaningOf(other) === "name");
  return Object.fromEntries(
    cells.map((cell, index) => {
      const name = names[index] || `column ${index + 1}`;
      return [isName(name, cell) ? "name" : name, /^(?:-+|n\/a|<none>)$/i.test(cell) ? "" : cell];
    }),
  );
}

/** Of the first rows, the one that names the most fields of a host, with an address among them. */
function headingIn(rows: readonly Row[]): Row | undefined {
  const [best] = rows.slice(0, mostTitles).toSorted((left, right) => fieldsNamed(right) - fieldsNamed(left));
  return best && fieldsNamed(best) > 0 ? best : undefined;
}

function fieldsNamed({ cells }: Row): number {
  const meanings = cells.flatMap((cell) => meaningOf(cell) ?? []);
  return meanings.includes("address") && !cells.some(isHost) ? meanings.length : 0;
}

/** Empty rows, rules under a heading and Excel's `sep=` line say nothing; nor do comments, unless they have a host. */
function hasContent({ cells, isComment }: Row): boolean {
  if (isComment) return cells.some((cell) => isIP(cell) !== 0);
  return !/^sep=.?$/i.test(cells[0] ?? "") && cells.some((cell) => /[^\s:=+-]/.test(cell));
}

/** The rows by the delimiter that gives the best heading. */
function delimitedRows(text: string, account: Account): readonly Row[] | undefined {
  const top = text.slice(0, 2 ** 16);
  const [best] = [",", ";", "\t", "|"]
    .filter((delimiter) => top.includes(delimiter))
    .flatMap((delimiter) => {
      const heading = headingIn(parseRows(top, delimiter, mostTitles).rows);
      return heading && heading.cells.length > 1 ? [{ delimiter, fields: fieldsNamed(heading) }] : [];
    })
    .toSorted((left, right) => right.fields - left.fields);
  if (!best) return undefined;
  const { rows, brokenAt } = parseRows(text, best.delimiter, mostHosts + 2 * mostTitles);
  // A quote that is left open takes in the rows up to the next one.
  const hasRows = (cell: string): boolean =>
    cell
      .split("\n")
      .slice(1)
      .some((line) => line.includes(best.delimiter) && line.split(best.delimiter).some((one) => isIP(one) !== 0));
  const line = brokenAt ?? rows.find(({ cells }) => cells.some(hasRows))?.line;
  if (line !== undefined) throw account.syntaxError("CSV", line, "a quote is not closed");
  return rows;
}

/** Up to `most` rows with content, and the line of the row at which the text stops being CSV. */
function parseRows(
  text: string,
  delimiter: string,
  most: number,
): { readonly rows: readonly Row[]; readonly brokenAt?: number } {
  const rows: Row[] = [];
  const written = text.split("\n");
  let end = 0;
  try {
    parse(text, {
      delimiter,
      record_delimiter: "\n",
      relax_column_count: true,
      relax_quotes: true,
      skip_empty_lines: true,
      ltrim: delimiter !== "\t",
      on_record: (cells: string[], { lines }) => {
        end = lines;
        const line = lines + 1 - cells.join("").split("\n").length;
        // A column of row numbers may be called #.
        const isComment = /^\s*#/.test(written[line - 1] ?? "") && (cells[0] !== "#" || cells.some(isHost));
        const row = { line, cells: cells.map(tidy), isComment };
        if (!hasContent(row)) return null;
        if (rows.push(row) >= most) throw enough;
        return null;
      },
    });
  } catch (error) {
    if (error instanceof CsvError)
      return { rows, brokenAt: written.findIndex((line, index) => index >= end && line !== "") + 1 };
    if (error !== enough) throw error;
  }
  return { rows };
}

const enough = new Error("enough rows");

/** Cells that were pasted from a page may have invisible characters. */
function tidy(cell: string): string {
  return cell.replace(/[\u200B-\u200F\u2060\uFEFF]/g, "").trim();
}

/** Cuts rows as their heading is cut: at spaces, or at the columns where its words begin. */
function alignedRows(text: string): readonly Row[] | undefined {
  const lines = text.split("\n");
  const words = lines
    .map((line, index) => ({ line: index + 1, cells: line.trim().split(/\s+/), isComment: /^\s*#/.test(line) }))
    .filter(hasContent);
  const found = headingIn(words);
  if (!found) return undefined;
  const heading = lines[found.line - 1]?.trimEnd() ?? "";
  const isSingle = /^(?:(?:public |private )?ip|(?:ip )?address|host(?: ?name)?|fqdn)$/i.test(heading.trim());
  if (isSingle && found === words[0])
    return words.map((row) => ({ ...row, cells: [row.cells.join(" ").replace(/ #.*/, "")] }));
  if (found.cells.length === 1 || (found !== words[0] && fieldsNamed(found) < 2)) return undefined;
  if (!/\S\s{2,}\S/.test(heading)) return words;
  const starts = [...heading.matchAll(/(?:^\s*|\s{2,})(?=\S)/g)].map(({ index, 0: gap }) => index + gap.length);
  return words.map((split) => {
    const row = lines[split.line - 1] ?? "";
    // A row that is typed by hand may not keep to the columns; cutting it there would split a word.
    if (starts.some((start) => start > 0 && /^\S\S$/.test(row.slice(start - 1, start + 1)))) return split;
    return {
      ...split,
      cells: starts.map((start, index) => row.slice(index === 0 ? 0 : start, starts[index + 1]).trim()),
    };
  });
}
