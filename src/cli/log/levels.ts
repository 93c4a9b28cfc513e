/** The levels of log lines, with the numbers that pino gives them. */
export const levels = { debug: 20, info: 30, warn: 40, error: 50 } as const;
export type Level = keyof typeof levels;
