import { describeFaults, localScene } from "../support/faults.ts";

describeFaults(localScene, [
  {
    title: "a power failure",
    rung: "provider",
    cause: /^the provider reports this state$/,
    put: ({ node1 }) => node1.kill(),
  },
  {
    title: "a blackhole route to the manager, beside iptables rules that are about something else",
    rung: "paths",
    cause: /^the route "blackhole [\d.]+" on node1 discards the packets$/,
    put: async ({ mg1, node1, address }) => {
      await mg1.script("iptables -A INPUT -p tcp --dport 25 -j DROP");
      await node1.script(`ip route add blackhole ${address.mg1}`);
    },
  },
  {
    title: "a hardening role turns forwarding off",
    rung: "network",
    isHidden: true,
    cause: /^net.ipv4.ip_forward is 0, which \/etc\/sysctl.d\/90-hardening.conf sets/,
    put: ({ node1 }) =>
      node1.script(
        "echo 'net.ipv4.ip_forward = 0' >/etc/sysctl.d/90-hardening.conf; echo 0 >/proc/sys/net/ipv4/ip_forward",
      ),
  },
]);
