import type { Call } from "../call.ts";
import { fault } from "./refusals.ts";
import type { Project } from "./state.ts";

const oldest = { compute: [2, 1], volume: [3, 0] } as const;

/** The microversion of a call, as the number after the dot; the oldest unless it asks for one. @throws Refusal */
export function microversion(project: Project, { headers }: Call, service: "compute" | "volume"): number {
  const [[major, least], most] = [oldest[service], project.newest[service]];
  const asked = new RegExp(`${service} +([^, ]+)`).exec(headers["openstack-api-version"] ?? "")?.[1];
  if (asked === undefined) return least;
  if (asked === "latest") return most;
  if (!/^\d+\.\d+$/.test(asked)) throw fault(400, `${asked} is no version.`);
  const [first, minor = 0] = asked.split(".").map(Number);
  if (first === major && minor >= least && minor <= most) return minor;
  const range = `Minimum is ${major}.${least} and maximum is ${major}.${most}.`;
  throw fault(406, `Version ${asked} is not supported by the API. ${range}`);
}
