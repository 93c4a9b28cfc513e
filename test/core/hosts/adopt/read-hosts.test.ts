import { readFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import type { ListedHost } from "../../../../src/core/hosts/adopt/host-arguments.ts";
import { readHosts } from "../../../../src/core/hosts/adopt/read-hosts.ts";

/** What was understood, one host a line: `manager mg1=ops@203.0.113.1:2222 (10.0.0.1)`. */
function understood(text: string): readonly string[] {
  const { hosts, jump, leftOut, keyFiles } = readHosts(text);
  return [
    ...hosts.map(lineOf),
    ...(jump === undefined ? [] : [`through ${jump}`]),
    ...leftOut.map((name) => `not ${name}`),
    ...keyFiles.map((file) => `key ${file}`),
  ];
}

function lineOf({ role, name, user, address, port, privateAddress, labels }: ListedHost): string {
  const login = `${name ? `${name}=` : ""}${user ? `${user}@` : ""}${address}${port ? `:${port}` : ""}`;
  const more = [privateAddress && `(${privateAddress})`, labels && JSON.stringify(labels)];
  return [role ?? "host", login, ...more].filter(Boolean).join(" ");
}

const outputs = (values: Readonly<Record<string, unknown>>): string =>
  JSON.stringify(Object.fromEntries(Object.entries(values).map(([name, value]) => [name, { value, type: "dynamic" }])));

describe("hosts in documents by others", () => {
  const documents = path.join(import.meta.dirname, "documents");

  it.each<[file: string, lines: readonly string[]]>([
    [
      "pairs.json",
      [
        ...[1, 2, 3].map((n) => `manager 203.0.113.${n} (10.1.96.${n + 2})`),
        ...[4, 5].map((n) => `worker 203.0.113.${n} (10.1.96.${n + 2})`),
        ...["not workspace", "not swarm_manager_token", "not manager_count", "not worker_count"],
      ],
    ],
    ["plain.json", ["manager 203.0.113.1", "worker 203.0.113.2", "not ssh_key"]],
    [
      "bastion.json",
      [
        ...["manager 10.0.1.11", "worker 10.0.2.11", "worker 10.0.2.12", "through 203.0.113.250", "not nat_gateway_ip"],
        "key /home/me/k.pem",
      ],
    ],
    [
      "nested-hosts.json",
      [
        ...["manager root@10.0.0.1:22", "worker ubuntu@10.0.0.2:2222", "worker ubuntu@10.0.0.3:22"],
        "key ~/.ssh/id_rsa",
      ],
    ],
  ])("are understood: %s", async (file, lines) => {
    expect(understood(await readFile(path.join(documents, file), "utf8"))).toEqual(lines);
  });

  it.each<[string, Readonly<Record<string, unknown>>, readonly string[]]>([
    [
      "lists in lists, with the word for private at the end",
      { manager_ips: [["203.0.113.1"]], manager_ips_private: [["10.0.0.1"]], worker_ips: [["203.0.113.2"]] },
      ["manager 203.0.113.1 (10.0.0.1)", "worker 203.0.113.2"],
    ],
    [
      "maps by name, for each kind of address",
      {
        server_public_ips: { a: "203.0.113.1", b: "203.0.113.2" },
        server_private_ips: { b: "10.0.1.2", a: "10.0.1.1" },
      },
      ["host a=203.0.113.1 (10.0.1.1)", "host b=203.0.113.2 (10.0.1.2)"],
    ],
    [
      "maps of objects, and the first of them once more",
      {
        manager_ips: { "manager-1": { public_ip: "203.0.113.1", private_ip: "10.0.0.1" } },
        worker_ips: { "worker-1": { public_ip: "203.0.113.2", private_ip: "10.0.0.2" } },
        swarm_manager_ip: "203.0.113.1",
      },
      ["manager manager-1=203.0.113.1 (10.0.0.1)", "worker worker-1=203.0.113.2 (10.0.0.2)"],
    ],
    [
      "numbered outputs, with a command and a DNS name of each",
      {
        manager_public_ip: "203.0.113.1",
        manager_public_dns: "ec2-1.example",
        manager_private_ip: "10.0.0.1",
        worker_1_public_ip: "203.0.113.2",
        worker_1_private_ip: "10.0.0.2",
        worker_2_public_ip: "203.0.113.3",
        worker_2_private_ip: "10.0.0.3",
        ssh_command: "ssh -i ~/.ssh/id_rsa ubuntu@203.0.113.1",
      },
      [
        "manager 203.0.113.1 (10.0.0.1)",
        "worker 203.0.113.2 (10.0.0.2)",
        "worker 203.0.113.3 (10.0.0.3)",
        "not ssh_command",
      ],
    ],
    [
      "an instance module, for each name",
      {
        instances: {
          one: {
            arn: "arn:aws:ec2:x",
            id: "i-1",
            private_dns: "ip-10-0-0-1.internal",
            private_ip: "10.0.0.1",
            public_dns: "",
            public_ip: "203.0.113.1",
            ipv6_addresses: [],
          },
          bastion: { id: "i-2", private_ip: "10.0.0.9", public_ip: "203.0.113.9" },
        },
      },
      ["host one=203.0.113.1 (10.0.0.1)", "not instances.bastion"],
    ],
    [
      "what stands before and beside the machines",
      {
        control_plane_node_0_ip: "203.0.113.1",
        worker_node_0_ip: "203.0.113.2",
        elb_dns_name: "x.elb.example",
        manager_subnet_ids: ["subnet-1"],
        efs_mount_target_dns: "fs-1.efs.example",
        master_lb_ip: "203.0.113.8",
      },
      [
        "manager 203.0.113.1",
        "worker 203.0.113.2",
        ...["elb_dns_name", "efs_mount_target_dns", "master_lb_ip", "manager_subnet_ids"].map((name) => `not ${name}`),
      ],
    ],
    [
      "other nodes beside managers",
      { all_node_ips: ["203.0.113.1", "203.0.113.2"], leaderIp: "203.0.113.1" },
      ["manager 203.0.113.1", "worker 203.0.113.2"],
    ],
    ["one list", { ip: ["203.0.113.1", "203.0.113.2"] }, ["host 203.0.113.1", "host 203.0.113.2"]],
    [
      "managers as belt calls them",
      { mg_ips: ["203.0.113.1"], worker_ips: ["203.0.113.2"] },
      ["manager 203.0.113.1", "worker 203.0.113.2"],
    ],
    ["one machine", { id: "i-1", public_ip: "203.0.113.1", private_ip: "10.0.0.1" }, ["host 203.0.113.1 (10.0.0.1)"]],
  ])("come out of Terraform's outputs: %s", (_, values, lines) => {
    expect(understood(outputs(values)).toSorted()).toEqual(lines.toSorted());
  });

  it.each<[string, string, readonly string[]]>([
    ["private_key_file", "~/.ssh/swarm key", ["key ~/.ssh/swarm key"]],
    ["sshKeyPath", "./swarm.pem", ["key ./swarm.pem"]],
    ["pem_filename", "swarm.pem", ["key swarm.pem"]],
    ["ssh_public_key_path", "/home/me/k.pub", []],
    ["tls_private_key_path", "/etc/tls/k.pem", []],
    ["private_key", "-----BEGIN OPENSSH PRIVATE KEY-----\nb3Blbn/NzaC1r\n", []],
    ["ssh_key_base64", "b3BlbnNzaC1rZXktdjE/AAAA", []],
  ])("come with the file of their key, and never with a key itself: %s = %j", (output, value, lines) => {
    expect(understood(outputs({ ip: "203.0.113.1", [output]: value }))).toEqual(["host 203.0.113.1", ...lines]);
  });

  it("leave out what Terraform calls sensitive, by its name alone", () => {
    const document = { ip: { value: "203.0.113.1" }, root_password: { value: "203.0.113.99", sensitive: true } };
    expect(understood(JSON.stringify(document))).toEqual(["host 203.0.113.1", "not root_password"]);
  });

  it.each<[string, string, readonly string[]]>([
    ["a list", '["203.0.113.11", "box.example"]', ["host 203.0.113.11", "host box.example"]],
    [
      "fields as clouds call them",
      '[{"name":"node1","public_ip":"203.0.113.12","private_ip":"10.0.0.12","ssh_user":"ubuntu","port":2222}]',
      ["host node1=ubuntu@203.0.113.12:2222 (10.0.0.12)"],
    ],
    [
      "labels",
      '{"droplets":{"mg1":{"ipv4_address":"203.0.113.1","role":"manager","labels":{"disk":"ssd"}}}}',
      ['manager mg1=203.0.113.1 {"disk":"ssd"}'],
    ],
    [
      "docker-machine's config.json, one after the other",
      ["mg0", "node1"]
        .map(
          (name, n) =>
            `{"ConfigVersion":3,"Driver":{"IPAddress":"203.0.113.${n}","MachineName":"${name}","SSHUser":"root","SSHPort":22,"SSHKeyPath":"/home/me/${name}/id_rsa"},"DriverName":"digitalocean","HostOptions":{"EngineOptions":{}},"Name":"${name}"}`,
        )
        .join(""),
      [
        "host mg0=root@203.0.113.0:22",
        "host node1=root@203.0.113.1:22",
        "key /home/me/mg0/id_rsa",
        "key /home/me/node1/id_rsa",
      ],
    ],
    [
      "Hetzner's servers",
      '[{"id":1,"name":"mg1","public_net":{"ipv4":{"ip":"203.0.113.1"}},"private_net":[{"network":7,"ip":"10.0.0.2"}]}]',
      ["host mg1=203.0.113.1 (10.0.0.2)"],
    ],
    [
      "k0sctl's hosts behind a bastion",
      "spec:\n  hosts:\n    - role: controller\n      ssh: { address: 10.0.0.1, user: root, bastion: { address: 203.0.113.9, user: ops } }\n    - { role: worker, ssh: { address: 10.0.0.2 } }\n",
      ["manager root@10.0.0.1", "worker 10.0.0.2", "through ops@203.0.113.9"],
    ],
  ])("come out of JSON and YAML: %s", (_, text, lines) => {
    expect(understood(text)).toEqual(lines);
  });

  it.each<[string, string, readonly string[]]>([
    [
      "as ansible-inventory prints them",
      JSON.stringify({
        _meta: {
          hostvars: {
            mg1: { ansible_host: "203.0.113.1", ansible_user: "ops", ansible_port: 2222 },
            "box.example": {},
          },
        },
        all: { children: ["ungrouped", "managers", "workers"] },
        managers: { hosts: ["mg1"] },
        workers: { hosts: ["box.example"] },
      }),
      ["manager mg1=ops@203.0.113.1:2222", "worker box.example"],
    ],
    [
      "in YAML, with the groups of Kubernetes",
      `all:
  vars: { ansible_user: ubuntu, ansible_ssh_private_key_file: ~/.ssh/k8s }
  hosts:
    node1: { ansible_host: 192.168.1.1, ip: 10.0.0.1, access_ip: 192.168.1.1 }
    node2: { ansible_host: 192.168.1.2, ip: 10.0.0.2 }
  children:
    kube_control_plane: { hosts: { node1: } }
    kube_node: { hosts: { node1: , node2: , "node[3:4]": } }
    k8s_cluster: { children: { kube_control_plane: , kube_node: } }
`,
      [
        ...["manager node1=ubuntu@192.168.1.1 (10.0.0.1)", "worker node2=ubuntu@192.168.1.2 (10.0.0.2)"],
        ...["worker ubuntu@node3", "worker ubuntu@node4", "key ~/.ssh/k8s"],
      ],
    ],
    [
      "in INI, with ranges, children, variables and a way in",
      `; the shop
localhost ansible_connection=local
[eu]
mg[1:2].shop.example ansible_port=2222   # Frankfurt
[managers:children]
eu
[workers]
node[01:02] ansible_user='deploy'
203.0.113.7:2200
[haproxy]
edge ansible_host=203.0.113.9
[all:vars]
ansible_user = ops
ansible_ssh_common_args = '-o ProxyCommand="ssh -W %h:%p -q jump@203.0.113.8"'
`,
      [
        ...["manager ops@mg1.shop.example:2222", "manager ops@mg2.shop.example:2222"],
        ...["worker deploy@node01", "worker deploy@node02", "worker ops@203.0.113.7:2200"],
        ...["through jump@203.0.113.8", "not ungrouped.localhost", "not haproxy.edge"],
      ],
    ],
    [
      "in INI that begins with a section, after a comment",
      "# the shop\n\n[managers]\nmg1 ansible_host=203.0.113.11\n\n[workers]\nnode1 ansible_host=203.0.113.12\n",
      ["manager mg1=203.0.113.11", "worker node1=203.0.113.12"],
    ],
  ])("come out of Ansible's inventories: %s", (_, text, lines) => {
    expect(understood(text)).toEqual(lines);
  });

  it.each<[string, string, readonly string[]]>([
    [
      "addresses",
      "203.0.113.1\nops@203.0.113.2:2222\n\n# not yet: 203.0.113.3\n",
      ["host 203.0.113.1", "host ops@203.0.113.2:2222"],
    ],
    [
      "addresses with comments, in their order",
      "a.example\nb.example  # spare\nc.example spare\nd.example\n",
      ["host a.example", "host b.example", "host spare=c.example", "host d.example"],
    ],
    ["names that ssh knows", "server1  # first\nserver2\n", ["host server1", "host server2"]],
    ["a user at a name that ssh knows", "root@server1\n", ["host root@server1"]],
    [
      "hosts as belt init takes them",
      "mg1=root@203.0.113.11\nnode1=root@203.0.113.12:2222\n",
      ["host mg1=root@203.0.113.11", "host node1=root@203.0.113.12:2222"],
    ],
    [
      "a table with single spaces",
      "NAME IP ROLE\nmg1 203.0.113.11 manager\nnode1 203.0.113.12 worker\n",
      ["manager mg1=203.0.113.11", "worker node1=203.0.113.12"],
    ],
    [
      "names and roles",
      "mg1 203.0.113.1 manager\nnode1 203.0.113.2 worker\n",
      ["manager mg1=203.0.113.1", "worker node1=203.0.113.2"],
    ],
    [
      "/etc/hosts",
      "203.0.113.1 mg1 mg1.example\n203.0.113.2\tnode1\n",
      ["host mg1=203.0.113.1", "host node1=203.0.113.2"],
    ],
    [
      "CSV",
      'name,role,"public ip",private ip\nmg1,manager,203.0.113.1,10.0.0.1\n"node1",worker,203.0.113.2,\n',
      ["manager mg1=203.0.113.1 (10.0.0.1)", "worker node1=203.0.113.2"],
    ],
    [
      "docker-machine ls",
      "NAME    ACTIVE   DRIVER         STATE     URL                         SWARM   DOCKER    ERRORS\nmg0     *        digitalocean   Running   tcp://203.0.113.1:2376              v1.12.1   \nnode1   -        digitalocean   Running   tcp://203.0.113.2:2376              v1.12.1   \n",
      ["host mg0=203.0.113.1", "host node1=203.0.113.2"],
    ],
  ])("come out of lines: %s", (_, text, lines) => {
    expect(understood(text)).toEqual(lines);
  });

  it.each([
    ["nothing", ""],
    ["broken YAML", "not: [json"],
    ["a word", "json"],
    ["a document without a host", '{"vpc_id":{"value":"vpc-1","sensitive":false}}'],
    ["outputs as Terraform shows them to people", 'manager_ips = [\n  "203.0.113.1",\n]\n'],
  ])("are missing in %s, which is refused with what to pipe in", (_, text) => {
    expect(() => readHosts(text)).toThrow(
      expect.objectContaining({ code: "usage.invalid", hint: expect.stringContaining("terraform output -json") }),
    );
  });

  it("are missing in a file, which is named", () => {
    expect(() => readHosts("", { name: "inventory.ini" })).toThrow("inventory.ini contains no hosts");
  });

  it("need no role if the managers are chosen, but an address alone does", () => {
    const [one, other] = [{ public_ip: "203.0.113.11" }, { public_ip: "203.0.113.12" }];
    const whole = outputs({ "mgr-1": one, "wrk-1": other });
    expect(() => readHosts(whole)).toThrow("whether wrk-1 is for managers or workers");
    expect(readHosts(whole, { areChosen: true }).hosts.map(({ name }) => name)).toEqual(["mgr-1", "wrk-1"]);
    const addresses = outputs({ private_ips: ["10.0.0.1", "10.0.0.2"], manager_public_ip: "203.0.113.1" });
    expect(() => readHosts(addresses, { areChosen: true })).toThrow("whether private_ips is");
  });

  it.each<[string, Readonly<Record<string, unknown>>, string]>([
    [
      "a role for some only",
      { manager_ip: "10.0.0.1", web_ips: ["10.0.0.2"] },
      "whether web_ips is for managers or workers",
    ],
    [
      "private addresses of all and the address of one",
      { private_ips: ["10.0.0.1", "10.0.0.2"], manager_public_ip: "203.0.113.1" },
      "whether private_ips is",
    ],
    ["no managers", { worker_ips: ["10.0.0.1"] }, "workers but no managers"],
    [
      "addresses that do not pair up",
      { manager_public_ips: ["203.0.113.1"], manager_private_ips: ["10.0.0.1", "10.0.0.2"] },
      "cannot pair the addresses in manager_public_ips (1) with the private addresses in manager_private_ips (2)",
    ],
  ])("are refused with %s", (_, values, why) => {
    expect(() => readHosts(outputs(values))).toThrow(
      expect.objectContaining({ code: "usage.invalid", message: expect.stringContaining(why) }),
    );
  });
});
