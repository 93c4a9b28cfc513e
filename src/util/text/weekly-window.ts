/** A time that comes back every week: `Sun 02:00-05:00`, `Mon-Fri 22:00-04:00 Europe/Berlin`, `01:00-05:00`. */
interface Weekly {
  /** The days on which it begins, from Sunday, 0. */
  readonly days: readonly number[];
  /** In minutes since midnight, and how many minutes it lasts. */
  readonly from: number;
  readonly minutes: number;
  /** As the time zone database names it. */
  readonly zone: string;
}

const names = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"];
const dayMinutes = 24 * 60;
const minuteMs = 60_000;

const day = `(?:${names.join("|")})`;
const time = "([01][0-9]|2[0-3]):([0-5][0-9])";

/** The format of a weekly window. Whether a zone exists is not part of it. */
export const weeklyWindow = new RegExp(`^(?:(${day}(?:-${day}|(?:,${day})+)?) )?${time}-${time}(?: ([\\w+/-]+))?$`);

/** Whether a text is a weekly window in a zone that exists. */
export function isWeeklyWindow(text: string): boolean {
  return parse(text) !== undefined;
}

/** The window with its zone: UTC unless it names one. */
export function withZone(text: string): string {
  const zone = parse(text)?.zone ?? "UTC";
  return text.endsWith(` ${zone}`) ? text : `${text} ${zone}`;
}

/** When a window is open next: `atMs` itself if it is open then. Both are in milliseconds since the epoch. */
export function opensAt(text: string, atMs: number): number {
  const window = parse(text);
  if (!window) return atMs;
  const clock = clockIn(window.zone);
  // Minute by minute, because a day on which the clocks change has no fixed length. A short window may be skipped on that day.
  for (let at = atMs; at < atMs + 15 * dayMinutes * minuteMs; at = (Math.floor(at / minuteMs) + 1) * minuteMs)
    if (isOpen(window, clock.format(at))) return at;
  return atMs;
}

/** @param now as `Sun 02:30`. */
function isOpen({ days, from, minutes }: Weekly, now: string): boolean {
  const [name = "", hour, minute] = now.split(/[ ,:]+/);
  const today = names.indexOf(name);
  const since = Number(hour) * 60 + Number(minute) - from;
  if (since >= 0) return since < minutes && days.includes(today);
  return since + dayMinutes < minutes && days.includes((today + 6) % 7);
}

function clockIn(zone: string): Intl.DateTimeFormat {
  const parts = { weekday: "short", hour: "2-digit", minute: "2-digit", hourCycle: "h23" } as const;
  return new Intl.DateTimeFormat("en-US", { timeZone: zone, ...parts });
}

function parse(text: string): Weekly | undefined {
  const [matched, days, ...rest] = weeklyWindow.exec(text) ?? [];
  if (matched === undefined) return undefined;
  const [fromHour, fromMinute, toHour, toMinute] = rest.slice(0, 4).map(Number) as [number, number, number, number];
  const zone = rest[4] ?? "UTC";
  const from = fromHour * 60 + fromMinute;
  const minutes = (toHour * 60 + toMinute - from + dayMinutes) % dayMinutes || dayMinutes;
  try {
    clockIn(zone);
  } catch {
    return undefined;
  }
  return { days: daysIn(days), from, minutes, zone };
}

/** `Sat,Sun`, `Fri-Mon`; every day if there are none. */
function daysIn(text: string | undefined): readonly number[] {
  if (text === undefined) return names.keys().toArray();
  const [first = 0, last = first, ...more] = text.split(/[-,]/).map((name) => names.indexOf(name));
  if (!text.includes("-")) return [first, last, ...more];
  return Array.from({ length: ((last - first + 7) % 7) + 1 }, (_, index) => (first + index) % 7);
}
