// The command line with paper machines in place of SSH: `mortal-belt.ts N WORDS…`. It prints each change that OpenStack grants on
// descriptor 3, and kills itself at the Nth, before belt's code sees the reply.
import { writeSync } from "node:fs";
import { realIo } from "../../../../src/cli/host/dependencies.ts";
import { realLibrary } from "../../../../src/cli/host/real-library.ts";
import { main } from "../../../../src/cli/main.ts";
import { providers } from "../../../../src/providers/registry.ts";
import { systemClock } from "../../../../src/util/async/clock.ts";
import { runProcess } from "../../../../src/util/process/processes.ts";
import { surroundings } from "../../../../src/util/process/surroundings.ts";
import { jitter } from "../../../../src/util/random.ts";
import { paperMachines } from "../paper-machines.ts";
import { tapChanges } from "./tap.ts";

const [last, ...words] = process.argv.slice(2);
let changes = 0;
tapChanges((call) => {
  writeSync(3, `${call.replace(/[0-9a-f-]{32,36}/g, "ID")}\n`);
  changes += 1;
  if (changes === Number(last)) process.kill(process.pid, "SIGKILL");
});
const parts = { run: runProcess, providers, connect: paperMachines((_, [pinned = ""]) => pinned) };
const own = { ...surroundings(), clock: systemClock, random: jitter };
const io = { ...realIo(), library: realLibrary(own, async () => parts) };
process.exitCode = await main(words, io);
io.close();
