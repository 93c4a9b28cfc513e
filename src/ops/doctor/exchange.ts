import { field, mustRunScript, secondsFor } from "../../core/hosts/steps/script.ts";
import type { Connection } from "../../ssh/connection.ts";
import { messageOf } from "../../util/errors.ts";
import { randomHex } from "../../util/random.ts";
import { whenAll } from "./peers.ts";

/** One thing to prove. Its `label` is reported once that is done; labels have no comma. */
export type Probe =
  /** A connection opens. */
  | { readonly kind: "tcp"; readonly label: string; readonly address: string; readonly port: number }
  /** The engine's DNS gives this address for the name. */
  | { readonly kind: "name"; readonly label: string; readonly address: string; readonly name: string }
  /** An IP packet of `size` bytes arrives whole. The receiver reports it; it is sent until the packet `awaits` has come from there. */
  | {
      readonly kind: "udp";
      readonly label: string;
      readonly address: string;
      readonly port: number;
      readonly size: number;
      readonly awaits: string;
      /** How many to send at a time, so that the receiver can count those that are lost; 1 by default. */
      readonly burst?: number;
    };

/** A machine in an exchange. */
export interface Party {
  readonly name: string;
  readonly connection: Connection;
  /** A process in whose network the probes are made; the host's own by default. */
  readonly pid?: number;
  readonly probes: readonly Probe[];
  /** More probes for a second try, which tell why the first one failed. */
  readonly closer?: readonly Probe[];
}

/** The labels that were proven, and the machines that could not take part, with the reason. */
export interface Exchange {
  readonly proven: ReadonlySet<string>;
  /** The share of lost packets, from 0 to 1, for each label of which enough were sent. */
  readonly lost: ReadonlyMap<string, number>;
  readonly unable: ReadonlyMap<string, string>;
}

/**
 * Lets machines send to each other at the same time. What fails is tried once more, since a busy machine may have begun late. Each try
 * ends as soon as all is proven, and after its `seconds` at the latest; the second as late as the slowest machine needs.
 */
export async function exchange(
  parties: readonly Party[],
  seconds: readonly [number, number],
  signal: AbortSignal,
): Promise<Exchange> {
  const proven = new Set<string>();
  const lost = new Map<string, number>();
  const unable = new Map<string, string>();
  const limits = [seconds[0], secondsFor(seconds[1], ...parties.map(({ connection }) => connection))];
  for (const [attempt, limit] of limits.entries()) {
    const able = parties.filter(({ name }) => !unable.has(name));
    if (able.every(({ probes }) => probes.every(({ label }) => proven.has(label)))) break;
    const together = whenAll(able.length);
    const token = randomHex(4);
    const tries = able.map(async ({ name, connection, pid, probes, closer = [] }) => {
      const words = [...probes, ...(attempt > 0 ? closer : [])].map(wordOf);
      const args = [String(pid ?? ""), token, String(Math.round(limit * 5)), ...words];
      try {
        const sending = { title: "exchange packets", text: script, args, deadlineMs: 20_000 + 2000 * limit };
        const fields = await mustRunScript(together(connection), sending, signal);
        for (const label of fields.get("proven") ?? []) proven.add(label);
        for (const [label = "", share] of (fields.get("lost") ?? []).map((one) => one.split(" ")))
          lost.set(label, Number(share));
        if (fields.has("lacks")) unable.set(name, `${field(fields, "lacks")} is not installed`);
      } catch (error) {
        unable.set(name, messageOf(error));
      }
    });
    await Promise.all(tries);
    signal.throwIfAborted();
  }
  return { proven, lost, unable };
}

function wordOf(probe: Probe): string {
  const rest = probe.kind === "udp" ? [probe.size, probe.awaits, probe.burst ?? 1] : [];
  return [probe.kind, probe.label, probe.address, probe.kind === "name" ? probe.name : probe.port, ...rest].join();
}

/**
 * The engine holds the swarm's UDP ports, and answers no stranger. But a raw socket gets a copy of each packet that has passed the
 * host's firewall: raw(7). Its filter admits only packets with this exchange's token. Each begins as VXLAN for a network that does not
 * exist, and may not be split (IP_PMTUDISC_PROBE). Perl with Socket is part of every Debian and Ubuntu.
 *
 * Packets are numbered, and only the gaps between those that arrive count as lost: the machines do not begin at the same moment.
 */
const program = String.raw`
use Socket;
my ($token, $ticks) = (hex shift, shift);
my ($nonblocking, %proven, %numbers) = (2048);
socket(my $raw, AF_INET, SOCK_RAW | $nonblocking, 17) or die "no raw socket: $!\n";
my $filter = pack "(SCCL)*", 0xb1,0,0,0, 0x40,0,0,16, 0x15,0,1,$token, 6,0,0,128, 6,0,0,0;
setsockopt($raw, SOL_SOCKET, 26, pack("Sx![P]P", 5, $filter)) or die "no filter: $!\n";
my $has_room = setsockopt($raw, SOL_SOCKET, 33, 4 << 20);
my @probes = map {
  my ($kind, $label, $address, $port, $size, $awaits, $burst) = split /,/;
  socket(my $socket, AF_INET, ($kind eq "tcp" ? SOCK_STREAM : SOCK_DGRAM) | $nonblocking, 0) or die "no socket: $!\n";
  my $to = $kind eq "name" ? sockaddr_in(53, inet_aton("127.0.0.11")) : sockaddr_in($port, inet_aton($address));
  connect($socket, $to) if $kind eq "tcp";
  setsockopt($socket, 0, 10, 3) if $kind eq "udp";
  my $data = $kind eq "udp" ? pack("a" . ($size - 28), pack("NNNnZ*", 8 << 24, 0xffffff00, $token, 0, $label))
    : pack("n6 C/a x nn", 1, 256, 1, 0, 0, 0, $port, 1, 1);
  +{ kind => $kind, socket => $socket, to => $to, data => $data, ip => inet_aton($address), goal => $awaits || $label, more => 2, burst => $burst || 1 };
} @ARGV;
while (@probes && $ticks--) {
  for my $probe (grep { $_->{kind} ne "tcp" } @probes) {
    for (1 .. $probe->{burst}) {
      my $is_sent = send($probe->{socket}, $probe->{data}, 0, $probe->{to});
      vec($probe->{data}, 6, 16)++ if $is_sent && $probe->{kind} eq "udp";
    }
  }
  select(undef, undef, undef, 0.2);
  while (defined recv($raw, my $packet, 128, 0)) {
    my ($seen, $number, $label) = unpack "NnZ*", substr($packet, (ord($packet) & 15) * 4 + 16);
    $proven{$label} = $numbers{$label}{$number} = 1 if $seen == $token && $label =~ /^[\w>-]+$/;
  }
  for (@probes) {
    $proven{$_->{goal}} = 1 if $_->{kind} eq "tcp" && getpeername($_->{socket});
    while ($_->{kind} eq "name" && defined recv($_->{socket}, my $answer, 512, 0)) {
      $proven{$_->{goal}} = 1 if substr($answer, -4) eq $_->{ip};
    }
  }
  @probes = grep { !$proven{$_->{goal}} || $_->{kind} eq "udp" && $_->{more}-- } @probes;
}
for ($has_room ? keys %numbers : ()) {
  my @got = sort { $a <=> $b } keys %{$numbers{$_}};
  my $sent = $got[-1] - $got[0] + 1;
  printf "belt.lost=%s %.2f\n", $_, 1 - @got / $sent if $sent >= 30;
}
print "belt.proven=$_\n" for keys %proven;`;

const script = `
command -v perl >/dev/null || { say lacks perl; return 0; }
pid=$1
shift
\${pid:+nsenter -n -t "$pid"} perl -e '${program}' "$@"`;
