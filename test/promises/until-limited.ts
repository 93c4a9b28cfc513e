import { subscribe } from "node:diagnostics_channel";

/** Preloaded, it holds the clock still until a server of the process has answered 429: no rate limit refills before. */
const { now } = Date;
const start = now();
Date.now = () => start;
subscribe("http.server.response.finish", ({ response }) => {
  if (response.statusCode === 429) Date.now = now;
});
