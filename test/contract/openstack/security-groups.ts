import { expect } from "vitest";
import type { Json } from "../../support/clouds/openstack/client.ts";
import { type It, outcome, type Sandbox } from "./sandbox.ts";

function addRules({ api }: Sandbox, group: Json, ...rules: readonly object[]) {
  const security_group_rules = rules.map((rule) => ({ security_group_id: group.id, direction: "ingress", ...rule }));
  return api.call("network", "POST", "/security-group-rules", { security_group_rules });
}

const tcp = (port_range_min: number, port_range_max = port_range_min) => ({
  protocol: "tcp",
  port_range_min,
  port_range_max,
});

/** Security groups and their rules. */
export function describeSecurityGroups(it: It): void {
  it("begins a group with two rules that let everything out", async ({ sandbox }) => {
    const { security_group_rules: rules } = await sandbox.make("security-groups", { name: sandbox.mark });
    const open = { direction: "egress", protocol: null, remote_ip_prefix: null, description: null };
    expect(rules).toMatchObject([open, open]);
    expect(rules.map(({ ethertype }: Json) => ethertype).sort()).toEqual(["IPv4", "IPv6"]);
  });

  it("stores all ports as none, a protocol as it was spelled, and an address as a network", async ({ sandbox }) => {
    const group = await sandbox.make("security-groups", { name: sandbox.mark });
    const { body } = await addRules(
      sandbox,
      group,
      { ...tcp(1, 65_535), remote_ip_prefix: "10.0.0.5/8" },
      { ...tcp(1, 65_534), protocol: "UDP", remote_ip_prefix: "192.0.2.1" },
      { protocol: 50, remote_group_id: group.id },
      { protocol: "esp", remote_ip_prefix: "0.0.0.0/0" },
    );
    expect(body.security_group_rules).toMatchObject([
      { protocol: "tcp", port_range_min: null, port_range_max: null, remote_ip_prefix: "10.0.0.5/8" },
      { protocol: "udp", port_range_min: 1, port_range_max: 65_534, remote_ip_prefix: "192.0.2.1/32" },
      { protocol: "50", remote_ip_prefix: null, remote_group_id: group.id, ethertype: "IPv4" },
      { protocol: "esp", remote_ip_prefix: "0.0.0.0/0", description: "" },
    ]);
  });

  it("fails a whole batch for one rule that is there in other words", async ({ sandbox }) => {
    const group = await sandbox.make("security-groups", { name: sandbox.mark });
    await addRules(sandbox, group, { protocol: "50" }, tcp(1, 65_535));
    const twins = [
      { protocol: "esp" },
      { protocol: "50", remote_ip_prefix: "0.0.0.0/0" },
      { protocol: "50", description: "another" },
      { protocol: "tcp" },
      tcp(1, 65_535),
    ];
    for (const twin of twins)
      expect(outcome(await addRules(sandbox, group, tcp(22), twin)), JSON.stringify(twin)).toBe(
        "409 SecurityGroupRuleExists",
      );
    expect(outcome(await addRules(sandbox, group, tcp(22), tcp(22)))).toBe("409 DuplicateSecurityGroupRuleInPost");
    expect((await sandbox.read("security-groups", group)).security_group_rules).toHaveLength(4);
  });

  it("refuses rules that contradict themselves, and a batch for two groups", async ({ sandbox }) => {
    const [group, other] = [await sandbox.make("security-groups", {}), await sandbox.make("security-groups", {})];
    const refusal = async (...rules: readonly object[]) => outcome(await addRules(sandbox, group, ...rules));
    expect(await refusal({ remote_ip_prefix: "::/0" })).toBe("400 SecurityGroupRuleParameterConflict");
    expect(await refusal({ ...tcp(22), protocol: "esp" })).toBe("400 SecurityGroupInvalidProtocolForPort");
    expect(await refusal(tcp(23, 22))).toBe("400 SecurityGroupInvalidPortRange");
    expect(await refusal({ remote_ip_prefix: "10.0.0.0/8", remote_group_id: group.id })).toBe(
      "400 SecurityGroupMultipleRemoteEntites",
    );
    expect(await refusal(tcp(22), { ...tcp(22), security_group_id: other.id })).toBe(
      "400 SecurityGroupNotSingleGroupRules",
    );
  });

  it("puts a port into the default group unless told, and keeps a group that a port has", async ({ sandbox }) => {
    const [group, port] = [await sandbox.make("security-groups", { name: sandbox.mark }), await sandbox.port()];
    const assign = (security_groups: readonly string[]) =>
      sandbox.api.must("network", "PUT", `/ports/${port.id}`, { port: { security_groups } });
    const remove = async () => outcome(await sandbox.api.call("network", "DELETE", `/security-groups/${group.id}`));
    expect(await sandbox.read("security-groups", { id: port.security_groups[0] })).toMatchObject({ name: "default" });
    expect((await assign([group.id])).port.security_groups).toEqual([group.id]);
    expect(await remove()).toBe("409 SecurityGroupInUse");
    await assign([]);
    expect([await remove(), await remove()]).toEqual(["204", "404 SecurityGroupNotFound"]);
  });

  it("deletes with a group the rules of others that name it", async ({ sandbox }) => {
    const [group, source] = [await sandbox.make("security-groups", {}), await sandbox.make("security-groups", {})];
    const [rule] = (await addRules(sandbox, group, { remote_group_id: source.id })).body.security_group_rules;
    await sandbox.api.must("network", "DELETE", `/security-groups/${source.id}`);
    const removal = await sandbox.api.call("network", "DELETE", `/security-group-rules/${rule.id}`);
    expect(outcome(removal)).toBe("404 SecurityGroupRuleNotFound");
  });

  it("answers a full quota with 409, and counts the default group", async ({ sandbox }) => {
    const { api, mark } = sandbox;
    await sandbox.make("security-groups", { name: mark });
    const { limit, used } = (await api.must("network", "GET", `/quotas/${api.token.project.id}/details`)).quota
      .security_group;
    expect(used).toBeGreaterThanOrEqual(2);
    for (const _ of sandbox.room(limit, used)) await sandbox.make("security-groups", { name: mark });
    expect(outcome(await sandbox.ask("security-groups", { name: mark }))).toBe("409 OverQuota");
  });
}
