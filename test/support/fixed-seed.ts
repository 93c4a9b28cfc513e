import * as fc from "fast-check";
import { seed } from "./seeded.ts";

fc.configureGlobal({ seed });
