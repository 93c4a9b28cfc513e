import { kinds, windowBytes } from "./frames.ts";

/** The container that a relay serves. */
export interface RelayTarget {
  /** Its first process, as the host numbers it. */
  readonly pid: number;
  readonly containerId: string;
  /** After how long without a frame from belt the relay exits: sshd may take hours to notice a lost connection. */
  readonly silenceMs: number;
}

/** The command that runs a relay in a container's network namespace, as root. It exits with 127 if a program is missing. */
export function relayCommand({ pid, containerId, silenceMs }: RelayTarget): readonly string[] {
  const script = 'ulimit -n "$(ulimit -H -n)" 2>/dev/null; exec nsenter -n -t "$2" perl -e "$@"';
  return ["sh", "-c", script, "sh", program, String(pid), containerId, String(Math.ceil(silenceMs / 1000))];
}

/**
 * The machine's half of `frames.ts`: one process that writes no file, and exits at the end of its input. It uses only modules of
 * perl-base, which is part of every Debian and Ubuntu.
 */
const program = String.raw`
use strict;
use Errno;
use Fcntl;
use Socket qw(:DEFAULT IPPROTO_TCP TCP_NODELAY);
my ($pid, $container, $patience) = @ARGV;
my ($window, $in, $out, $second, $silent) = (${windowBytes}, "", "", 0, 0);
my ($gone, $listeners, %links);
$0 = "belt-forward";
$SIG{PIPE} = "IGNORE";
for my $pipe (\*STDIN, \*STDOUT) {
  binmode $pipe;
  fcntl($pipe, F_SETFL, O_NONBLOCK);
  fcntl($pipe, 1031, 1 << 20); # F_SETPIPE_SZ
}

sub frame { $out .= pack("aNN", $_[0], $_[1], length $_[2]); $out .= $_[2] }

# The process id may have passed to another process.
sub runs {
  open(my $file, "<", "/proc/$pid/cgroup") or return $!{EMFILE};
  return grep(index($_, $container) >= 0, <$file>) && readlink("/proc/$pid/ns/net") eq readlink("/proc/self/ns/net");
}

sub check_container {
  return if $gone || runs();
  $gone = 1;
  frame("${kinds.gone}", 0, "");
  finish($_) for grep { $_->{drained} } @{[values %links]};
}

# The addresses that listen, by port, without Docker's resolver. The kernel lists them before all connections.
sub listeners {
  return $listeners if $listeners;
  $listeners = {};
  for my $table ("tcp", "tcp6") {
    open(my $file, "<", "/proc/self/net/$table") or next;
    <$file>;
    while (my $line = <$file>) {
      my ($hex, $port) = $line =~ /^\s*\d+: (\w+):(\w+) \S+ 0A / or last;
      my $address = pack "L*", map { hex } unpack "(A8)*", $hex;
      push @{$listeners->{hex $port}}, $address if $address ne inet_aton("127.0.0.11");
    }
  }
  return $listeners;
}

sub ports { join " ", sort { $a <=> $b } keys %{listeners()} }

sub dial {
  my ($link) = @_;
  while (1) {
    push @{$link->{addresses}}, @{listeners()->{$link->{port}} || []} if !@{$link->{addresses}} && !$link->{looked}++;
    my $address = shift @{$link->{addresses}} // last;
    my ($family, $pack) = length($address) == 4 ? (AF_INET, \&pack_sockaddr_in) : (AF_INET6, \&pack_sockaddr_in6);
    my $socket;
    if (socket($socket, $family, SOCK_STREAM, 0) && fcntl($socket, F_SETFL, O_NONBLOCK)) {
      setsockopt($socket, IPPROTO_TCP, TCP_NODELAY, 1);
      # However this process ends, the server must not take a cut connection for a complete one.
      setsockopt($socket, SOL_SOCKET, SO_LINGER, pack("ii", 1, 0));
      if (connect($socket, $pack->($link->{port}, $address)) || $!{EINPROGRESS}) {
        @$link{"socket", "fd"} = ($socket, fileno $socket);
        return;
      }
    }
    note_error($link);
  }
  check_container();
  frame("${kinds.refused}", $link->{id}, ports() . "\n" . $link->{error});
  delete $links{$link->{id}};
}

# All but the first only say that the container has no IPv6.
sub note_error { $_[0]{error} = "$!" if !grep { $!{$_} } qw(ECONNREFUSED EAFNOSUPPORT EADDRNOTAVAIL ENETUNREACH) }

sub dialed {
  my ($link) = @_;
  $! = unpack "i", getsockopt($link->{socket}, SOL_SOCKET, SO_ERROR);
  if ($! != 0) { note_error($link); return dial($link) }
  $link->{connected} = 1;
  frame("${kinds.connected}", $link->{id}, "");
}

sub finish {
  my ($link) = @_;
  setsockopt($link->{socket}, SOL_SOCKET, SO_LINGER, pack("ii", 0, 0)) if $link->{shut};
  frame("${kinds.close}", $link->{id}, "");
  delete $links{$link->{id}};
}

sub to_server {
  my ($link) = @_;
  if (!length $link->{queue}) { shutdown($link->{socket}, 1); return $link->{shut} = 1 }
  my $size = syswrite($link->{socket}, $link->{queue});
  if (!defined $size) {
    return if $!{EAGAIN};
    # What the server sent before is still to be read. EPIPE means that it ended its output before the reset.
    $link->{broken} ||= $!{EPIPE} ? "closed" : "reset";
    $size = length $link->{queue};
  }
  substr($link->{queue}, 0, $size, "");
  return if ($link->{taken} += $size) < $window / 4;
  frame("${kinds.credit}", $link->{id}, delete $link->{taken});
}

sub from_server {
  my ($link) = @_;
  my $size = sysread($link->{socket}, my $data, $link->{credit} < $window / 4 ? $link->{credit} : $window / 4);
  return if !defined $size && $!{EAGAIN};
  if ($size) { $link->{credit} -= $size; return frame("${kinds.data}", $link->{id}, $data) }
  $link->{drained} = 1;
  $link->{broken} = "reset" if !defined $size;
  frame("${kinds.end}", $link->{id}, "") if $link->{broken} ne "reset";
}

sub from_belt {
  my $read = sysread(STDIN, $in, $window, length $in);
  exit if defined $read ? $read == 0 : !$!{EAGAIN};
  $silent = 0;
  while (length($in) >= 9) {
    my ($kind, $id, $size) = unpack "aNN", $in;
    last if length($in) < 9 + $size;
    substr($in, 0, 9, "");
    my $payload = substr($in, 0, $size, "");
    if ($kind eq "${kinds.open}") {
      my @loopback = (INADDR_LOOPBACK, pack("x15C", 1));
      dial($links{$id} = { id => $id, port => $payload, addresses => \@loopback, queue => "", credit => $window });
    }
    my $link = $links{$id} or next;
    $link->{queue} .= $payload if $kind eq "${kinds.data}";
    $link->{credit} += $payload if $kind eq "${kinds.credit}";
    $link->{ending} = 1 if $kind eq "${kinds.end}";
    delete $links{$id} if $kind eq "${kinds.close}";
  }
}

check_container();
frame("${kinds.ready}", 0, ports());
while (1) {
  my ($readable, $writable) = ("", "");
  vec($readable, 0, 1) = 1;
  vec($writable, 1, 1) = 1 if length $out;
  for (values %links) {
    vec($writable, $_->{fd}, 1) = 1 if !$_->{connected} || length $_->{queue} || $_->{ending} && !$_->{shut};
    vec($readable, $_->{fd}, 1) = 1 if $_->{connected} && !$_->{drained} && $_->{credit} > 0 && length($out) < $window;
  }
  select($readable, $writable, undef, 0.5) >= 0 or $!{EINTR} ? next : die "select: $!\n";
  for my $link (@{[grep { vec($readable, $_->{fd}, 1) || vec($writable, $_->{fd}, 1) } values %links]}) {
    if (!$link->{connected}) { dialed($link); next }
    to_server($link) if vec($writable, $link->{fd}, 1);
    from_server($link) if vec($readable, $link->{fd}, 1);
    finish($link) if $link->{drained} && ($link->{shut} || $link->{broken} || $gone);
  }
  from_belt() if vec($readable, 0, 1);
  # Seconds are counted, not subtracted: the clock may be set.
  if (time != $second) {
    ($second, $listeners) = (time, undef);
    die "belt was silent for $patience s\n" if $silent++ > $patience;
    check_container();
  }
  next if !length $out;
  my $size = syswrite(STDOUT, $out);
  exit if !defined $size && !$!{EAGAIN};
  substr($out, 0, $size, "");
}`;
