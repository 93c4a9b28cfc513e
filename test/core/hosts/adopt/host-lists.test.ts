import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { hostsFile } from "../../../../src/api/hosts.ts";
import { readMachineStore } from "../../../../src/core/hosts/adopt/machine-store.ts";
import { readHosts } from "../../../../src/core/hosts/adopt/read-hosts.ts";
import { BeltError } from "../../../../src/util/errors.ts";
import { decodeText } from "../../../../src/util/text/decode.ts";
import { testDependencies } from "../../../support/dependencies.ts";
import { seed } from "../../../support/seeded.ts";
import { temporaryFolder } from "../../../support/temporary.ts";

const listed = async (file) =>
  decodeText(await readFile(path.join(import.meta.dirname, "documents/lists", file)), file);
const init = (text) => hostsFile({ name: "shop", input: { text } }, testDependencies("/"));
const lineOf = ({ role, name, user, address, port }) =>
  `${role ?? "host"} ${name ? `${name}=` : ""}${user ? `${user}@` : ""}${address}${port ? `:${port}` : ""}`;
const hostsIn = (text) => readHosts(text).hosts.map(lineOf);
const addressOf = (n) => `10.${n >> 16}.${(n >> 8) & 255}.${n & 255}`;

describe("lists as people save them", () => {
  it.each([
    ["login.csv", ["manager alpha=ops@10.0.0.11:2222", "worker beta=ops@10.0.0.12:2222"], []],
    [
      "cr-only.csv",
      ["manager alpha=ops@203.0.113.11:22", "worker beta=ops@203.0.113.12:2222", "worker gamma=deploy@203.0.113.13:22"],
      ["notes"],
    ],
    ["title.csv", ["manager alpha=ops@10.0.0.11", "worker beta=ops@10.0.0.12"], []],
    ["sep.csv", ["manager mg1=10.0.0.11", "worker node1=10.0.0.12"], []],
    [
      "multiline.csv",
      ["manager mg1=203.0.113.11", "worker node1=203.0.113.12", "worker node2=203.0.113.13"],
      ["notes"],
    ],
    ["merge-key.yml", ["manager mg1=ops@10.0.0.11:2222", "worker node1=ops@10.0.0.12:2222"], []],
    ["k0sctl-with-charts.yaml", ["manager ops@203.0.113.11:22", "worker ops@203.0.113.12:22"], []],
    ["role-by-variable.ini", ["manager alpha=203.0.113.11", "worker beta=203.0.113.12"], []],
  ])("%s is read", async (file, hosts, unused) => {
    const read = readHosts(await listed(file));
    expect([read.hosts.map(lineOf), read.leftOut, read.unused]).toEqual([hosts, [], unused]);
  });

  it("keeps a label from a variable", async () => {
    expect((await init(await listed("role-by-variable.ini"))).text).toContain(
      'alpha: { address: 203.0.113.11, labels: { "ssd": "true" } }',
    );
  });

  it.each([
    [
      "dropped-rows.csv",
      '2 problems\n  line 3 (mg2): "10.0.0.312" is not an address\n  line 6 (node2): it has no address',
    ],
    ["dupip.csv", "line 4 (node2): node1 (line 3) has the same address, 10.0.0.12"],
    ["tab.yml", "is not valid YAML: line 10: a tab indents this line"],
  ])("%s is refused", async (file, message) => {
    const text = await listed(file);
    expect(() => readHosts(text)).toThrow(message);
  });

  it.each([
    "```csv\nname,ip\n\u001b[32mZu\u0308rich\u001b[0m,10.0.0.1\n```\n",
    '// exported today\n[{"name":"Zürich","ip":"10.0.0.1"}]',
    "| Host | IP |\n| --- | --- |\n| Zürich | 10.0.0.1 |\n",
  ])("takes what was copied from a page or a terminal: %j", (text) => {
    expect(hostsIn(text)).toEqual(["host zurich=10.0.0.1"]);
  });

  it.each([
    ["[managers]\n2001:db8::1\n", "manager 2001:db8::1"],
    ["[managers]\nops@10.0.0.1\n", "manager ops@10.0.0.1"],
    ["[eu.managers]\na ssh_user=ops\n", "manager ops@a"],
    ["[managers]\na ssh_user=other ansible_user=ops\n", "manager ops@a"],
    ["name,ip,port\na,10.0.0.1,-\n", "host a=10.0.0.1"],
    ["My servers\nmg1 10.0.0.1 20.10.7\n", "host mg1=10.0.0.1"],
    ['{"manager_ip":"10.0.0.1","agent":"1.2.3"}', "manager 10.0.0.1"],
  ])("sees no mistake in %j", (text, host) => {
    expect(hostsIn(text)).toEqual([host]);
  });

  it("takes an address with its prefix length", async () => {
    const repaired = (await listed("dropped-rows.csv")).replace(/^(?:mg2|node2).*\n/gm, "");
    expect(hostsIn(repaired)).toContain("worker node1=10.0.0.14");
  });
});

describe("every entry is accounted for", () => {
  it.each([
    ["a port", "name,ip,port\na,10.0.0.1,22x\n", 'line 2 (a): "22x" is not a port'],
    ["a row after a quoted line break", 'name,notes,ip\na,"x\ny",10.0.0.1\n\nb,,\n', "line 5 (b): it has no address"],
    ["an open quote", 'name,ip,notes\na,10.0.0.1,x\n\nb,10.0.0.2,"y\n', "CSV: line 4: a quote is not closed"],
    [
      "a quote that takes in a row",
      'name,ip,notes\na,10.0.0.1,"x\nb,10.0.0.2,"y"\n',
      "CSV: line 2: a quote is not closed",
    ],
    ["a list of addresses", "10.0.0.1\n10.0.0.256\n", 'line 2: "10.0.0.256" is not an address'],
    ["a line without a host", "mg1 10.0.0.1\nnode1 soon\n", "line 2: it has no address"],
    ["an output", '{"manager_ips":{"value":["10.0.0.1","10.0.0.312"]}}', 'manager_ips: "10.0.0.312" is not an address'],
    ["broken JSON", '{\n"a": ["10.0.0.1"\n"10.0.0.2"]\n}', "is not valid JSON: line 3"],
    ["a template", "[managers]\na ansible_host='{{ ip }}'\n", 'line 2 (a): "{{ ip }}" is not an address'],
    ["a user", "name,ip,user\na,10.0.0.1,Ann Lee\n", 'line 2 (a): "Ann Lee" is not a user name'],
    ["variables without a space", "all:\n  vars:\n    ansible_user:ops\n  hosts: { a: }\n", "all.vars: expected a map"],
    ["a section", "[managers]\na\n[workers\nb\n", "line 3: expected a section"],
    ["a host's line", "[managers]\na 10.0.0.1\n", "line 2: expected a host name"],
  ])("by a refusal: %s", (_, text, message) => {
    expect(() => readHosts(text)).toThrow(message);
  });

  it.each([
    ["name,ip\na,10.0.0.1\ndb,10.0.0.2\n", "db (line 3)"],
    ["name,ip\na,10.0.0.1\n#b,10.0.0.2\n", "line 3 (a comment)"],
    ["10.0.0.1\n10.0.0.1\n", "line 2 (the same host as line 1)"],
    ['[{"name":"a","ip":"10.0.0.1"},{"name":"b","ip":null}]', "[1] (no address)"],
    ["[all]\na ansible_host=10.0.0.1\nb ansible_host=10.0.0.1\n", "b (the same address as a)"],
    [
      "all:\n  hosts:\n    a: { ansible_host: 10.0.0.1 }\n    a: { ansible_host: 10.0.0.2 }\n",
      "a (line 3: a later key replaces it)",
    ],
    [
      "spec:\n  hosts:\n    - { ssh: { address: box } }\n    - { winRM: { address: 10.0.0.2 } }\n",
      "spec.hosts[1] (not reached over SSH)",
    ],
  ])("by its name: %j", (text, entry) => {
    expect(readHosts(text).leftOut).toEqual([entry]);
  });

  it("and so is every variable, without its value", async () => {
    const { text, understood } = await init("[managers]\na ansible_host=10.0.0.1 ansible_password=hunter2 port=8080\n");
    expect(understood).toEqual(["Found 1 manager.", "Columns and variables left out: ansible_password, port."]);
    expect(text).toContain("a: { address: 10.0.0.1 }");
  });

  it("but none that is not there", () => {
    expect(readHosts("[managers]\n10.0.0.1\n").unused).toEqual([]);
  });

  it("with the variables of all its groups", () => {
    const text = "[managers]\na\n[old]\na\n[old:vars]\nansible_user=admin\n[all:vars]\nansible_user=ops\n";
    expect(hostsIn(text)).toEqual(["manager admin@a"]);
  });
});

describe("a store of docker-machine", () => {
  const config = (Name, DriverName, Driver) =>
    JSON.stringify({ ConfigVersion: 3, Name, DriverName, Driver: { SSHKeyPath: `/store/${Name}/id_rsa`, ...Driver } });
  const store = async (machines) => {
    const folder = await temporaryFolder();
    for (const [name, text] of Object.entries(machines)) {
      await mkdir(path.join(folder.path, "machines", name), { recursive: true });
      if (text !== undefined) await writeFile(path.join(folder.path, "machines", name, "config.json"), text);
    }
    return folder;
  };

  it("gives its machines, and says how to use their keys", async () => {
    await using folder = await store({
      failed: undefined,
      mg1: config("mg1", "amazonec2", {
        IPAddress: "203.0.113.1",
        PrivateIPAddress: "10.0.0.1",
        SSHUser: "ubuntu",
        SSHPort: 22,
        Endpoint: "ec2.example",
      }),
      node1: config("node1", "virtualbox", { IPAddress: "192.168.99.100", SSHUser: "docker", SSHPort: 50034 }),
    });
    const { text, understood } = await hostsFile({ name: "shop", machineStore: "." }, testDependencies(folder.path));
    expect(text).toContain("mg1: { address: 203.0.113.1, privateAddress: 10.0.0.1, user: ubuntu, port: 22 }");
    expect(text).toContain("node1: { address: 192.168.99.100, user: docker }");
    expect(understood.join("\n")).toContain("failed/config.json (no address)");
    expect(understood.join("\n")).toContain('Host 192.168.99.100\n  IdentityFile "/store/node1/id_rsa"');
    const inside = async (name) => hostsIn(await readMachineStore(path.join(folder.path, name), name));
    expect(await inside("machines")).toHaveLength(2);
    expect(await inside("machines/node1")).toEqual(["host node1=docker@192.168.99.100"]);
  });

  it("is refused with the file and line of a syntax error", async () => {
    await using folder = await store({ mg1: '{\n"Name": "mg1"\n"Driver": {}\n}' });
    await expect(readMachineStore(folder.path, "store")).rejects.toThrow(
      /store\/machines\/mg1\/config.json is not valid JSON: line [23]/,
    );
  });
});

describe("limits", () => {
  const rows = (count) => Array.from({ length: count }, (_, n) => addressOf(n + 1));

  it("init writes the one that more than 200 hosts need", async () => {
    expect((await init(rows(200).join("\n"))).text).not.toContain("limits");
    expect((await init(rows(201).join("\n"))).text).toContain("limits: { maxMachines: 201 }");
  });

  it("allow every host to merge one anchor", () => {
    const hosts = rows(300).map((address) => `    ${address}: { <<: *login }\n`);
    const read = readHosts(`all:\n  vars: { x: &login { ansible_port: 2222 } }\n  hosts:\n${hosts.join("")}`);
    expect(read.hosts.filter(({ port }) => port === 2222)).toHaveLength(300);
  });

  const laughs = Array.from({ length: 30 }, (_, n) => `a${n + 1}: &a${n + 1} [*a${n}, *a${n}]\n`);
  it.each([
    [
      "more than 10,000 hosts",
      `name,ip\n${rows(10_001)
        .map((one) => `a,${one}\n`)
        .join("")}`,
    ],
    ["more than 10,000 hosts", "[all]\nr[1:9999]n[1:9999]\n"],
    ["larger than 8 MiB", " ".repeat(2 ** 23 + 1)],
    ["larger than 1 MiB", `a: ${"b".repeat(2 ** 20)}`],
    ["more than 64 levels", `${"[".repeat(5000)}${"]".repeat(5000)}`],
    ["more than 500,000 values", `a0: &a0 x\n${laughs.join("")}`],
  ])("refuse %s (%#)", (message, text) => {
    expect(() => readHosts(text)).toThrow(message);
  });
});

describe("any hosts", () => {
  const anyHosts = fc
    .uniqueArray(
      fc.record({
        n: fc.integer({ min: 1, max: 2 ** 24 - 1 }),
        user: fc.constantFrom("ops", "root", "ec2-user"),
        port: fc.integer({ min: 1, max: 65_535 }),
        isManager: fc.boolean(),
        notes: fc.string({ unit: fc.constantFrom(...'ab ,;\t|"\n#ü') }),
      }),
      { minLength: 1, maxLength: 8, selector: ({ n }) => n },
    )
    .map((all) =>
      all.map((one, index) => ({
        ...one,
        name: `box${one.n}`,
        address: addressOf(one.n),
        role: index === 0 || one.isManager ? "manager" : "worker",
      })),
    );
  const csv = (hosts, { delimiter, columns, title, end }) => {
    const rows = hosts.map((host) => columns.map((column) => `"${String(host[column]).replaceAll('"', '""')}"`));
    return [...title, columns, [], ...rows].map((cells) => cells.join(delimiter) + end).join("");
  };
  const anyLayout = fc.record({
    delimiter: fc.constantFrom(",", ";", "\t"),
    columns: fc.shuffledSubarray(["name", "address", "role", "user", "port", "notes"], { minLength: 6 }),
    title: fc.constantFrom(
      [],
      [["Host list"]],
      [
        ["Exported: today", "", ""],
        ["", "", ""],
      ],
    ),
    end: fc.constantFrom("\n", "\r\n", "\r"),
  });
  const formats = {
    ini: (hosts) =>
      hosts
        .map(
          (one) =>
            `[${one.role}s]\n${one.name} ansible_host=${one.address} ansible_user=${one.user} ansible_port=${one.port}\n`,
        )
        .join(""),
    yaml: (hosts) =>
      `all:\n  hosts:\n${hosts.map((one) => `    ${one.name}: { ansible_host: ${one.address}, ansible_user: ${one.user}, ansible_port: ${one.port}, swarm_role: ${one.role} }\n`).join("")}`,
    k0sctl: (hosts) =>
      JSON.stringify({
        spec: {
          hosts: hosts.map(({ name, role, address, user, port }) => ({
            hostname: name,
            role,
            ssh: { address, user, port },
          })),
        },
      }),
    terraform: (hosts) => JSON.stringify({ servers: { value: hosts } }),
  };
  const anyText = fc.tuple(anyHosts, anyLayout, fc.constantFrom(csv, csv, ...Object.values(formats)));

  it("come back from every format and layout", async () => {
    await fc.assert(
      fc.property(anyText, ([hosts, layout, write]) => {
        expect(hostsIn(write(hosts, layout)).toSorted()).toEqual(hosts.map(lineOf).toSorted());
      }),
      { seed, numRuns: 300 },
    );
  });

  it("are refused in every format if one address is mistyped", async () => {
    await fc.assert(
      fc.property(anyText, fc.nat(), ([hosts, layout, write], at) => {
        const wrong = hosts.map((host, index) =>
          index === at % hosts.length ? { ...host, address: "10.0.0.312" } : host,
        );
        expect(() => readHosts(write(wrong, layout))).toThrow('"10.0.0.312" is not an address');
      }),
      { seed },
    );
  });

  it("are read or refused with a message, however the text is damaged", async () => {
    const damage = fc.string({ unit: fc.constantFrom(..."[]{}:,=\"'\n\t &*<-@") });
    await fc.assert(
      fc.property(anyText, fc.nat(), fc.nat(20), damage, ([hosts, layout, write], at, cut, put) => {
        const text = write(hosts, layout);
        const from = at % text.length;
        try {
          expect(readHosts(text.slice(0, from) + put + text.slice(from + cut)).hosts).not.toEqual([]);
        } catch (error) {
          expect(error).toBeInstanceOf(BeltError);
        }
      }),
      { seed, numRuns: 500 },
    );
  });
});
