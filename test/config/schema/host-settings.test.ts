import { expect, test } from "vitest";
import { HEAD, problemsOf, specOf } from "../read.ts";

test("settings are in one order, however the file has them, and a name stands for many", async () => {
  const one = await specOf(
    `${HEAD}host: { sysctl: { vm.swappiness: 10, fs.file-max: "500" }, packages: [b1, a1, b1] }\n`,
  );
  expect(JSON.stringify(one.host)).toBe(
    '{"sysctl":{"fs.file-max":"500","vm.swappiness":"10"},"packages":["a1","b1"],"hooks":{},"files":[]}',
  );
  const { host } = await specOf(`${HEAD}host: { sysctl: large-swarm }\n`);
  expect(host?.sysctl).toMatchObject({ "net.core.somaxconn": "8192" });
  expect(host?.packages).toEqual([]);
});

test.each([
  ["sysctl: { net.ipv4.ip_forward: 0 }", "container networking needs this setting"],
  ["sysctl: { vm.max_map_count: '1; reboot' }", "must be a whole number, or one line of letters"],
  ["sysctl: { vm.max_map_count: }", "must be a whole number, or one line of letters"],
  ["sysctl: { 'vm.$(reboot)': 1 }", "must be the name of a sysctl setting"],
  ["sysctl: small-swarm", "large-swarm"],
  ["packages: ['curl; reboot']", "must be the name of a Debian package"],
  ["packages: [--purge]", "must be the name of a Debian package"],
  ["packages: [docker-ce]", "is a Docker Engine package"],
])("host: { %s } is refused", async (text, why) => {
  expect((await problemsOf(`${HEAD}host: { ${text} }\n`)).join("\n")).toContain(why);
});

test("a file is copied from beside the cluster file; one that is missing or no text is a problem with its place", async () => {
  const beside: Readonly<Record<string, string>> = { "./motd": "hello\n", logo: "\uFFFDPNG" };
  const readBeside = async (path: string): Promise<string | undefined> => beside[path];
  const files = (from: string): string => `host: { files: [{ path: /etc/motd, ${from} }] }\n`;
  const ofGroup = `groups: { managers: { role: manager, machines: mg1, ${files("from: ./motd").trim()} } }\n`;
  const spec = await specOf(`${HEAD}${ofGroup}${files("content: hi")}`, { readBeside });
  const contents = [spec.host, spec.groupHosts?.["managers"]].map((host) =>
    host?.files.map((one) => one.content.reveal()),
  );
  expect(contents).toEqual([["hi"], ["hello\n"]]);
  expect(JSON.stringify(spec)).not.toContain("hello");
  for (const name of ["none", "logo"])
    expect(await problemsOf(`${HEAD}${files(`from: ${name}`)}`, { readBeside })).toEqual([
      `4:42 host.files[0].from: there is no text file ${name} beside the cluster file`,
    ]);
  expect(await problemsOf(`${HEAD}${files("from: ./motd, content: hi")}`, { readBeside })).toEqual([
    expect.stringContaining('needs either "content" or "from"'),
  ]);
});
