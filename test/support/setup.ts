/** Runs before each test file. */
// Before any library: the AWS SDK keeps the `readFile` that it finds, also for the later files of its process.
import "./at-work.ts";
import * as fc from "fast-check";
import { seed } from "./seeded.ts";

fc.configureGlobal({ seed });
