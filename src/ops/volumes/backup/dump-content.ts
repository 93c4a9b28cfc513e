/** What the text of a dump, and the errors of its load, say about the data in it. */

/** How much of a dump is looked at, in bytes. */
export const headBytes = 32 * 1024;

/** The shell condition that this file is a whole SQL dump, plain or gzipped, of a database that gave it no rows. */
export function lacksRows(file: string): string {
  return `{ [ $(wc -c <${file}) -lt ${headBytes} ] && gzip -dcf <${file} 2>/dev/null | awk '
  /^-- (PostgreSQL database|MariaDB dump|MySQL dump)/ { isSql = 1 } /^(COPY|INSERT|REPLACE) / { hasRows = 1 } END { exit !isSql || hasRows }'; }`;
}

/** The shell condition that this dump drops objects without asking whether they exist, which fails in a new database. */
export function dropsBlindly(file: string): string {
  return `{ gzip -dcf <${file} 2>/dev/null | head -c 4M | grep -a '^DROP ' | grep -aqv ' IF EXISTS '; }`;
}

/** The lines of a load's output with which a database has rejected a statement that matters. Pure. */
export function rejectionsIn(lines: readonly string[], hasBlindDrops: boolean): readonly string[] {
  const harmless =
    /already exists|current user cannot be dropped|currently open database|unrecognized configuration parameter|must be owner of (?:extension|schema)/;
  return lines.filter(
    (line) =>
      /(?:^|[ :])ERROR(?: \d+[^:]*)?:/.test(line) &&
      !harmless.test(line) &&
      !(hasBlindDrops && line.includes("does not exist")),
  );
}
