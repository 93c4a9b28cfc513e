import { describe } from "vitest";
import { clouds } from "../support/clouds/all.ts";
import { testCallCounts } from "../support/clouds/call-counts.ts";

const large = Object.entries(clouds).filter(([, { counts }]) => counts?.includes(1000) ?? true);

describe.each(large)("%s", (_name, cloud) => testCallCounts(cloud, 1000));
