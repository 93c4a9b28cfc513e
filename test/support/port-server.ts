import { execFile } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import path from "node:path";
import { promisify } from "node:util";

const execute = promisify(execFile);

/** Where the server listens: each port on one address alone. */
export const serverPorts = { loopback: 7001, loopback6: 7002, ownAddress: 7003 } as const;

/** The command that starts the server in its image. An argument delays the listening by so many seconds. */
export const serverCommand = ["/usr/bin/perl", "/server.pl"] as const;

/** The first line of a connection says what the server does. It uses no modules, since the image has none. */
const server = String.raw`
$SIG{CHLD} = "IGNORE";
$SIG{TERM} = sub { exit };
sleep $ARGV[0];
open my $file, "<", "/etc/hostname"; chomp(my $name = <$file>);
open $file, "<", "/etc/hosts"; my ($own) = map { /^([\d.]+)\s+\Q$name\E$/ } <$file>;
my @servers = map {
  socket(my $server, unpack("S", $_), 1, 0);
  bind($server, $_) && listen($server, 1024) ? $server : ();
} pack("SnC4x8", 2, ${serverPorts.loopback}, 127, 0, 0, 1), pack("Snx19Cx4", 10, ${serverPorts.loopback6}, 1),
  $own ? pack("SnC4x8", 2, ${serverPorts.ownAddress}, split /\./, $own) : ();
my $all = ""; vec($all, fileno $_, 1) = 1 for @servers;
while (1) {
  select(my $ready = $all, undef, undef, undef) > 0 or next;
  for my $server (grep { vec($ready, fileno $_, 1) } @servers) {
    accept(my $client, $server) or next;
    next if fork;
    my ($line, $data, $count) = ("", "", 0);
    sysread($client, $line, 1, length $line) or exit until $line =~ /\n/;
    my ($verb, $number) = split " ", $line;
    syswrite($client, $name) if $verb eq "name";
    if ($verb eq "echo") { syswrite($client, $data) while sysread($client, $data, 1 << 18); syswrite($client, "end") }
    if ($verb eq "send") { $data = "x" x (1 << 20); syswrite($client, $data) for 1 .. $number }
    if ($verb eq "count") { $count += length $data while sysread($client, $data, 1 << 18); syswrite($client, $count) }
    if ($verb eq "reset") { syswrite($client, "part"); setsockopt($client, 1, 13, pack("ii", 1, 0)) }
    if ($verb eq "listen") {
      shutdown($client, 1);
      $count += length $data while sysread($client, $data, 1 << 18);
      open $file, ">", "/heard"; print $file $count; close $file;
    }
    if ($verb eq "heard") { open $file, "<", "/heard"; syswrite($client, <$file>) }
    exit;
  }
}`;

/** Makes a tar for `docker import`: this host's perl with its libraries, the server, and no shell. */
export async function portServerTar(folder: string): Promise<string> {
  const [perl] = serverCommand;
  const libraries = (await execute("ldd", [perl])).stdout.match(/\/\S+/g) ?? [];
  const files = [perl, ...libraries].map((file) => file.slice(1));
  await writeFile(path.join(folder, "server.pl"), server);
  const tar = path.join(folder, "server.tar");
  await execute("tar", ["--dereference", "-cf", tar, "-C", folder, "server.pl", "-C", "/", ...files]);
  return tar;
}

/** Connects to a local port that leads to the server, and sends the first line. */
export async function askServer(port: number, line: string): Promise<Socket> {
  const socket = connect({ host: "127.0.0.1", port, allowHalfOpen: true });
  await once(socket, "connect");
  socket.write(`${line}\n`);
  return socket;
}
