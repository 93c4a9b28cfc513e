import { clusterFilePage } from "./cluster-file.ts";
import { commandsPage } from "./commands.ts";
import { errorCodesPage } from "./error-codes.ts";
import { libraryPage } from "./library.ts";

/** The generated pages, by their paths from the root of the repository. */
export async function referencePages(): Promise<ReadonlyMap<string, string>> {
  return new Map([
    ["docs/reference/commands.md", await commandsPage()],
    ["docs/reference/cluster-file.md", await clusterFilePage()],
    ["docs/reference/library.md", libraryPage()],
    ["docs/reference/errors.md", errorCodesPage()],
  ]);
}
