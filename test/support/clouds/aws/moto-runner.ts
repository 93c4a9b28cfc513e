// The first process of a namespace: runs one test file, and tells what becomes of its tests as lines of JSON on descriptor 3.
import { writeSync } from "node:fs";
import { type Reporter, startVitest } from "vitest/node";

/** How a test ended. `errors` has the text of each failure. */
export interface Ending {
  readonly state: string;
  readonly errors: readonly string[];
}

/** The names of all tests come first, then their endings in that order, and last what failed outside any test. */
export type Message = { readonly names: readonly string[] } | Ending;

const [file = "", timeout = ""] = process.argv.slice(2);
const tell = (message: Message): void => void writeSync(3, `${JSON.stringify(message)}\n`);
const textOf = ({ message, stack, diff }: { message: string; stack?: string; diff?: string }): string =>
  [stack?.includes(message) ? stack : `${message}\n${stack}`, diff ?? ""].join("\n");

const reporter: Reporter = {
  onTestModuleCollected: ({ children }) => tell({ names: [...children.allTests()].map(({ fullName }) => fullName) }),
  onTestCaseResult: (test) => tell({ state: test.result().state, errors: test.result().errors?.map(textOf) ?? [] }),
  onTestRunEnd: (modules, unhandled) => {
    const suites = modules.flatMap((module) => [module, ...module.children.allSuites()]);
    tell({ state: "ended", errors: [...suites.flatMap((suite) => suite.errors()), ...unhandled].map(textOf) });
  },
};

// Nobody waits for the results any more.
process.stdin.on("end", () => process.exit(1)).resume();

await startVitest("test", [], {
  config: false,
  watch: false,
  cache: false,
  include: [file],
  reporters: [reporter],
  disableConsoleIntercept: true,
  testTimeout: Number(timeout),
  hookTimeout: Number(timeout),
});
process.exit();
