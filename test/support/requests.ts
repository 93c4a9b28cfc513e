import type { Outside } from "./outside.ts";
import { until } from "./sshd.ts";

/** A shell command that makes the image `perl:1` of a machine's own files: a shell and perl. */
export const makePerlImage =
  "tar -ch /bin/sh /usr/bin/perl /usr/lib/*/perl-base $(ldd /usr/bin/perl | grep -o '/lib[^ ]*') 2>/dev/null | docker import - localhost:1/perl:1";

/** A server in perl on port 80: it takes 2 s to start, and on SIGTERM it finishes the requests that it has. */
export const server = `
use IO::Socket::INET;
my $over = 0;
$SIG{TERM} = sub { $over = 1 };
$SIG{CHLD} = "IGNORE";
sleep 2;
my $listener = IO::Socket::INET->new(LocalPort => 80, Listen => 64, Timeout => 1) or die $@;
until ($over) {
  my $client = $listener->accept or next;
  next if fork;
  my $seconds = <$client>;
  sleep $seconds;
  print $client "answered\\n";
  exit;
}
1 while wait > 0;`;

/** A shell command that succeeds once {@link server} listens beside it. */
export const probe = "perl -MIO::Socket::INET -e 'exit !IO::Socket::INET->new(q(127.0.0.1:80))'";

/**
 * A client in perl of the services in its arguments. It sends each request once, to the first address that the name has at that moment.
 * Quick requests follow one another; beside them, others take 5 s.
 */
const client = `
use IO::Socket::INET;
$| = 1;
my $over = 0;
$SIG{TERM} = sub { $over = 1 };
$SIG{CHLD} = "IGNORE";
sub ask {
  my ($service, $seconds) = @_;
  my $answer = eval {
    local $SIG{ALRM} = sub { die "timeout" };
    alarm $seconds + 5;
    my $server = IO::Socket::INET->new("$service:80") or die $@;
    print $server "$seconds\\n";
    <$server> or die "no answer";
  };
  alarm 0;
  print "$service $seconds s ", $answer || "lost: " . $@ =~ s/\\s+/ /gr . "\\n";
}
for (@ARGV) { sleep 1 until gethostbyname $_ } # a machine learns names once a network has come to it
for (my $n = 0; !$over; $n++) {
  my $service = $ARGV[$n % @ARGV];
  if ($n % 5 == 0 && !fork) { ask($service, 5); exit }
  ask($service, 0);
  select undef, undef, undef, 0.04;
}
1 while wait > 0;`;

/** What became of a client's requests. */
export interface Requests {
  readonly sent: number;
  /** A line for each request without an answer: when that was clear, and why. */
  readonly lost: readonly string[];
  /** The longest time in which a service answered no quick request. */
  readonly longestGapMs: number;
}

/** Sends requests to services without a pause while work goes on, from a container on a machine and an attachable network. */
export async function requestsWhile(
  machine: Outside,
  { network, services }: { readonly network: string; readonly services: readonly string[] },
  work: () => Promise<void>,
): Promise<Requests> {
  const run = ["run", "--detach", "--network", network, "localhost:1/perl:1", "perl", "-e", client];
  const id = (await machine.run("docker", ...run, ...services)).trim();
  const log = (): Promise<string> => machine.run("docker", "logs", "--timestamps", id);
  await until(
    async () => (await log()) !== "",
    () => "the client sends no requests",
  );
  await work();
  await machine.run("docker", "stop", "--time", "30", id); // it waits for its last answers
  const lines = (await log()).trim().split("\n");
  const quick = lines.filter((line) => line.includes(" 0 s "));
  const gaps = services.flatMap((service) => {
    const answered = quick.filter((line) => line.endsWith(` ${service} 0 s answered`));
    const times = [...answered, ...quick.slice(-1)].map((line) => Date.parse(line.split(" ", 1).join()));
    return times.slice(1).map((at, index) => at - (times[index] ?? at));
  });
  const lost = lines.filter((line) => !line.endsWith(" answered"));
  return { sent: lines.length, lost, longestGapMs: Math.max(...gaps) };
}
