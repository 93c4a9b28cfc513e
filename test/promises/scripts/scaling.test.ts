import { releases } from "../releases.ts";
import { replay, scalingRepeats } from "./replay.ts";

replay(
  "scaling",
  releases.filter((release) => !scalingRepeats.includes(release)),
);
