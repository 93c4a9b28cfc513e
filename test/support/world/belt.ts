import { realIo } from "../../../src/cli/host/dependencies.ts";
import { realLibrary } from "../../../src/cli/host/real-library.ts";
import { main } from "../../../src/cli/main.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { runProcess } from "../../../src/util/process/processes.ts";
import { surroundings } from "../../../src/util/process/surroundings.ts";
import { jitter } from "../../../src/util/random.ts";
import { worldConnect } from "./host.ts";
import { worldProvider } from "./provider.ts";

/** The command line as it is, on a world that is a folder in place of providers and SSH: `belt.ts WORLD WORDS…`. The folder may be a copy. */
const [world = "", ...words] = process.argv.slice(2);
const parts = {
  run: runProcess,
  providers: { world: async () => worldProvider(world) },
  connect: worldConnect(world),
};
const own = { ...surroundings(), clock: systemClock, random: jitter };
const io = { ...realIo(), library: realLibrary(own, async () => parts) };
process.exitCode = await main(["--trust-folder", ...words], io);
io.close();
