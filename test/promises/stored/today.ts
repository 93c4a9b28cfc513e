import { realLibrary, realParts } from "../../../src/cli/host/real-library.ts";
import { main } from "../../../src/cli/main.ts";
import { providers } from "../../../src/providers/registry.ts";
import type { Program } from "./program.ts";

/** The program of this checkout. */
export const today: Program = { main, realLibrary, realParts, providers };
