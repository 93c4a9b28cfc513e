import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { allowedOn, firewalldCommands, zonesIn, zonesScript } from "../../../../src/core/hosts/inspect/firewalld.ts";
import { scriptSource } from "../../../../src/core/hosts/steps/script.ts";
import { runProcess } from "../../../../src/util/process/processes.ts";
import { temporaryFolder } from "../../../support/temporary.ts";

/** What `firewall-cmd --list-all-zones` of firewalld 2.3 prints, shortened to three zones. */
const printed = `docker (active)
  target: ACCEPT
  ingress-priority: 0
  interfaces: docker0
  sources: 
  services: 
  ports: 
  protocols: 
  rich rules: 

internal (active)
  target: default
  interfaces: eth1
  sources: 
  services: ssh
  ports: 2377/tcp 7000-8000/tcp
  rich rules: 
	rule family="ipv4" source address="10.0.0.0/24" port port="7946" protocol="udp" accept
	rule family="ipv4" source address="10.9.0.0/24" port port="4789" protocol="udp" drop

public (default, active)
  target: default
  interfaces: eth0
  sources: 
  services: dhcpv6-client ssh
  ports: 
  rich rules: 
`;

it("reads what each zone lets in, with the ports of services from their files", async () => {
  await using folder = await temporaryFolder();
  const bin = path.join(folder.path, "bin");
  await mkdir(bin);
  await writeFile(path.join(bin, "firewall-cmd"), `#!/bin/sh\ncat <<'END'\n${printed}END\n`, { mode: 0o755 });
  const services = path.join(folder.path, "services");
  await mkdir(services);
  await writeFile(path.join(services, "ssh.xml"), '<service>\n  <port protocol="tcp" port="22"/>\n</service>\n');
  const text = zonesScript.replaceAll("/usr/lib/firewalld/services", services);
  const stdin = scriptSource({ title: "try", text: `PATH=${bin}:$PATH\n${text}` });
  const { stdout } = await runProcess(["sh"], { stdin, signal: AbortSignal.timeout(60_000) });
  const zones = zonesIn(stdout.split("\n").flatMap((line) => /^belt\.zone=(.*)/.exec(line)?.[1] ?? []));
  expect(zones).toEqual([
    { name: "docker", isDefault: false, interfaces: ["docker0"], hasSources: false, allowed: ["any any"] },
    {
      name: "internal",
      isDefault: false,
      interfaces: ["eth1"],
      hasSources: false,
      allowed: ["tcp 22", "tcp 2377", "tcp 7000:8000", "udp 7946"],
    },
    { name: "public", isDefault: true, interfaces: ["eth0"], hasSources: false, allowed: ["tcp 22"] },
  ]);
  expect(allowedOn("eth1", zones)).toContain("tcp 2377");
  expect(allowedOn("eth0", zones)).toEqual(["tcp 22"]);
  expect(allowedOn("wg0", zones)).toEqual(["tcp 22"]);
  const way = { link: "eth1", sources: [], dataPathPort: 7789 };
  expect(firewalldCommands(zones, way)).toEqual([
    "firewall-cmd -q --zone=internal --add-service=docker-swarm --add-protocol=esp --add-port=7789/udp",
    "firewall-cmd -q --permanent --zone=internal --add-service=docker-swarm --add-protocol=esp --add-port=7789/udp",
  ]);
});
