import { expect, it } from "vitest";
import { BeltError } from "../../src/util/errors.ts";
import { belt, fakeCluster, libraryOf } from "./fakes.ts";

const run = (line, tasks = {}, env = {}) => belt(line.split(" "), { library: libraryOf(fakeCluster({ tasks })), env });

it.each([
  ["exec web", { argv: ["sh"], terminal: undefined }],
  ["exec -it web bash", { argv: ["bash"], terminal: { term: "xterm" } }],
  ["exec -u app -w /srv web ls dir", { argv: ["ls", "dir"], user: "app", workdir: "/srv" }],
  ["exec web -e A=b=c -e TOKEN -- ls -l --json", { argv: ["ls", "-l", "--json"], env: { A: "b=c", TOKEN: "t" } }],
  ["run web --timeout 9s", { argv: [], startTimeoutMs: 9000 }],
])("belt %s", async (line, wanted) => {
  const calls = [];
  const work = async (name, options) => calls.push([name, options]) + 41;
  expect((await run(line, { exec: work, run: work }, { TOKEN: "t" })).code).toBe(42);
  expect(calls).toMatchObject([["web", wanted]]);
});

it.each([
  ["exec web rm -y", "belt exec web -- rm -y"],
  ["exec web other -- ls", "only one name"],
  ["run web -e MISSING -- ls", "MISSING is not set in your environment"],
  ["logs web --tail -1", "not a number of lines"],
  ["logs web --since 5", "neither a time nor a duration"],
  ["cp a ./b:c", "cp needs one path in a task"],
  ["cp web:/a db:/b", "cp needs one path in a task"],
  ["cp web: .", "a path is empty"],
])("belt %s is refused", async (line, message) => {
  expect(await run(line)).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
});

it("belt exec warns that -t changes redirected output", async () => {
  const exec = async () => 0;
  expect(await run("exec -t db pg_dump", { exec })).toMatchObject({
    stdout: "",
    stderr: expect.stringContaining("CR LF"),
  });
  expect(await run("exec db pg_dump", { exec })).toMatchObject({ stderr: "" });
});

it("belt exec exits with 255 without its node", async () => {
  const exec = () => Promise.reject(new BeltError("engine.unreachable", "node2 is down"));
  expect(await run("exec web", { exec })).toMatchObject({ code: 255, stderr: "belt: node2 is down\n" });
});

it("belt logs aligns its lines, shows control characters, and exits with 3 without a node", async () => {
  const lines = [
    { task: "web.1", node: "node1", text: "a\u001b[2J\u009b" },
    { task: "log.mg0", node: "mg0", text: "b" },
  ];
  async function* logs(_, { onStart, onFailure }) {
    onStart(lines);
    onFailure({ node: "node2", message: "node2 is down" });
    yield lines;
  }
  expect(await run("logs web log", { logs })).toEqual({
    code: 3,
    stdout: "web.1@node1: a\\u001b[2J\\u009b\nlog.mg0:     b\n",
    stderr: "belt: log lines from node2 are missing: node2 is down\n",
  });
  const [first] = (await run("logs web --json", { logs })).stdout.split("\n");
  expect(first).not.toContain("\u009b");
  expect(JSON.parse(first)).toEqual({ version: 1, event: "log", ...lines[0] });
});

it("belt logs marks the lines of ended tasks beside those of running ones, but not in a pipe", async () => {
  const lines = ["old", "new"].map((text) => ({ taskId: text, task: "web.1", node: "node1", text }));
  const logsOf = (all) =>
    async function* (_, { onStart, running }) {
      const shown = all.filter(({ text }) => !running || text === "new");
      onStart(shown.map((line) => ({ ...line, hasEnded: line.text === "old" })));
      yield shown;
    };
  const printed = async (line, all = lines) =>
    (await belt(line.split(" "), { library: libraryOf(fakeCluster({ tasks: { logs: logsOf(all) } })), answers: [] }))
      .stdout;
  expect((await run("logs web", { logs: logsOf(lines) })).stdout).toBe("web.1@node1: old\nweb.1@node1: new\n");
  expect(await printed("logs web")).toBe("web.1@node1 (ended): old\nweb.1@node1: new\n");
  expect(await printed("logs web", [lines[0]])).toBe("web.1@node1: old\n");
  expect(await printed("logs web --running")).toBe("web.1@node1: new\n");
});
