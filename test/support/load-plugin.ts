import { pluginSource } from "../../src/core/plugins/plugin-source.ts";
import { findHome } from "../../src/state/home/home.ts";
import { messageOf } from "../../src/util/errors.ts";
import { FakeClock } from "./clock.ts";

/** A project whose working folder this is, and the path of its provider `mine` where it is not a package. */
export interface Project {
  readonly folder: string;
  readonly mine?: string | undefined;
}

/**
 * Loads the provider `mine` of each project in a Node of its own, where imports are Node's, and prints what came of each as a list. The
 * module `.meanwhile.mjs` of a project runs while somebody looks at the code, which is then agreed to.
 */
const projects: readonly Project[] = JSON.parse(process.argv[2] ?? "[]");
const results: string[] = [];
for (const project of projects) results.push(await load(project));
process.stdout.write(JSON.stringify(results));

async function load({ folder, mine: path }: Project): Promise<string> {
  process.chdir(folder); // what an attack writes, it writes into its own project
  const source = pluginSource({
    home: () => findHome(folder, {}, process.getuid?.() ?? 0),
    clock: new FakeClock(),
    trust: async () => {
      await import(`${folder}/.meanwhile.mjs`);
      return true;
    },
  });
  const [mine] = await source.find({ folder, paths: path === undefined ? {} : { mine: path } });
  try {
    return `ran: ${(await mine?.load())?.title}`;
  } catch (error) {
    return messageOf(error);
  }
}
