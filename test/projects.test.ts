import { readFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { capabilities } from "./support/capabilities.ts";
import { filesMatching, filesOf, projects } from "./support/projects.ts";

const repository = path.resolve(import.meta.dirname, "..");
const all = filesMatching(["test/**/*.test.ts"]);
const own = path.relative(repository, import.meta.filename);

/** The test files that call one of these functions. */
function filesThatCall(...names: readonly string[]): readonly string[] {
  const call = new RegExp(`\\b(?:${names.join("|")})\\(`);
  return all.filter((file) => file !== own && call.test(readFileSync(path.join(repository, file), "utf8")));
}

/** The files of the projects whose names match, sorted. */
function filesIn(names: RegExp): readonly string[] {
  return projects
    .filter(({ name }) => names.test(name))
    .flatMap(filesOf)
    .sort();
}

const withMachines = filesIn(/:(machines|large)$/);

it("every test file is in exactly one project", () => {
  expect(filesIn(/./)).toEqual(all);
});

it("every long file is in exactly one capability", () => {
  expect(
    Object.values(capabilities)
      .flatMap((globs) => filesMatching(globs))
      .sort(),
  ).toEqual(filesIn(/^long:/));
});

it("the files that start a private sshd, mount or make a network are those of the project root", () => {
  expect(filesThatCall("startSshd", "mountState", "runWithProc", "inOwnNetwork")).toEqual(filesIn(/:root$/));
});

it("the files that open pages are those of the project browser, unless they have machines", () => {
  expect(filesThatCall("openBrowser").filter((file) => !withMachines.includes(file))).toEqual(filesIn(/:browser$/));
});

it("no file mocks a module: those that share a worker may have loaded the real one before, so they spy on its functions", () => {
  expect(filesThatCall("vi\\.mock", "vi\\.doMock")).toEqual([]);
});

it("no quick file starts a fake cloud", () => {
  const providers = [
    "openAwsRig",
    "openAzureRig",
    "openCloudRig",
    "openHetznerRig",
    "openOpenStackRig",
    "openProgramRig",
  ];
  const found = filesThatCall(...providers, "startAws", "startAzure", "startDigitalOcean", "startHetzner");
  expect(found.length).toBeGreaterThan(20);
  expect(filesIn(/:quick$/).filter((file) => found.includes(file))).toEqual([]);
});

it("the files that kill belt by strace are in sweeps, or among those that make machines", () => {
  const found = filesThatCall("traceOnWorld", "sweepKills", "tracedUp");
  expect([...filesIn(/:sweeps$/), ...withMachines]).toEqual(expect.arrayContaining([...found]));
});

it("the files that make machines run apart from those that compute", () => {
  const makers = ["openRig", "openLocalRoot", "openLocalHosts", "openGivenHosts", "describePage"];
  const found = filesThatCall(...makers, "openDropletRig", "openInstanceRig", "openMachineRig", "testRealSwarm");
  expect(found.length).toBeGreaterThan(40);
  expect(found.filter((file) => !withMachines.includes(file))).toEqual([]);
});
