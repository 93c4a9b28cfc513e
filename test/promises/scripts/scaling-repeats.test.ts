import { replay, scalingRepeats } from "./replay.ts";

replay("scaling", scalingRepeats);
