import { defaultDataPathPort } from "../../../swarm/ports.ts";
import { quoteCommand } from "../../../util/process/shell.ts";

/** A zone of firewalld: which traffic it is for, and what it lets in. */
export interface FirewalldZone {
  readonly name: string;
  /** Whether it is for all links that are in no other zone. */
  readonly isDefault: boolean;
  readonly interfaces: readonly string[];
  /** Whether it is for sources, on whatever link they come. */
  readonly hasSources: boolean;
  /** Each as `tcp 2377`, `udp 4000:5000` or `any any`. */
  readonly allowed: readonly string[];
}

/**
 * Reports every zone in lines of its name, a word and values. One call of firewall-cmd has to do, since each starts Python; the
 * ports of services are in their files.
 */
export const zonesScript = `
usual=$(sed -n 's/^DefaultZone=//p' /etc/firewalld/firewalld.conf 2>/dev/null)
timeout 20 firewall-cmd --list-all-zones 2>/dev/null | awk -v usual="\${usual:-public}" '
  /^[^ \\t]/ { zone = $1; if (zone == usual) print zone, "default" }
  $1 == "target:" && $2 == "ACCEPT" { print zone, "port any any" }
  $1 == "interfaces:" { for (i = 2; i <= NF; i++) print zone, "interface", $i }
  $1 == "sources:" && NF > 1 { print zone, "sources" }
  $1 == "services:" { for (i = 2; i <= NF; i++) print zone, "service", $i }
  $1 == "ports:" { for (i = 2; i <= NF; i++) { split($i, part, "/"); print zone, "port", part[2], part[1] } }
  $1 == "rule" && / accept/ {
    if (match($0, /service name="[^"]*"/)) print zone, "service", substr($0, RSTART + 14, RLENGTH - 15)
    else if (match($0, / port port="[^"]*" protocol="[^"]*"/)) { split(substr($0, RSTART, RLENGTH), part, "\\""); print zone, "port", part[4], part[2] }
    else if ($0 ~ /source (address|ipset)="[^"]*" accept/) print zone, "port any any"
  }' |
  while read -r zone word value; do
    [ "$word" = service ] || { say zone "$zone $word $value"; continue; }
    for file in "/etc/firewalld/services/$value.xml" "/usr/lib/firewalld/services/$value.xml"; do
      [ -r "$file" ] || continue
      grep -o '<port [^>]*>' "$file" |
        sed -E 's/.* port="([0-9-]+)".* protocol="([a-z]+)".*/\\2 \\1/; s/.* protocol="([a-z]+)".* port="([0-9-]+)".*/\\1 \\2/' |
        while read -r port; do say zone "$zone port $port"; done
      break
    done
  done`;

/** The zones in the lines of {@link zonesScript}. */
export function zonesIn(lines: readonly string[]): readonly FirewalldZone[] {
  const words = lines.map((line) => line.trim().split(" "));
  return [...Map.groupBy(words, ([name = ""]) => name)].map(([name, own]) => {
    const valuesOf = (word: string) => own.flatMap(([, kind, ...values]) => (kind === word ? [values.join(" ")] : []));
    return {
      name,
      isDefault: valuesOf("default").length > 0,
      interfaces: valuesOf("interface"),
      hasSources: valuesOf("sources").length > 0,
      allowed: valuesOf("port").map((port) => port.replace("-", ":")),
    };
  });
}

/** What the zones let in on a link: those for sources may be the members', which is not judged here. */
export function allowedOn(link: string | undefined, zones: readonly FirewalldZone[]): readonly string[] {
  const own = zoneOf(link, zones);
  return zones.filter((zone) => zone === own || zone.hasSources).flatMap(({ allowed }) => allowed);
}

/**
 * The commands that let the swarm's machines in, now and after a restart, without a reload, which would drop Docker's own rules
 * for a moment; also with ESP, which encrypted overlay networks use. Without `sources`, everybody is let in.
 */
export function firewalldCommands(
  zones: readonly FirewalldZone[],
  {
    link,
    sources,
    dataPathPort,
  }: { readonly link: string | undefined; readonly sources: readonly string[]; readonly dataPathPort: number },
): readonly string[] {
  const zone = zoneOf(link, zones)?.name ?? "public";
  const others = dataPathPort === defaultDataPathPort ? [] : [dataPathPort];
  const words = [
    'service name="docker-swarm"',
    'protocol value="esp"',
    ...others.map((port) => `port port="${port}" protocol="udp"`),
  ];
  const added =
    sources.length === 0
      ? ["--add-service=docker-swarm", "--add-protocol=esp", ...others.map((port) => `--add-port=${port}/udp`)]
      : sources.flatMap((source) =>
          words.map((what) => `--add-rich-rule=rule family="ipv4" source address="${source}" ${what} accept`),
        );
  return [[], ["--permanent"]].map((when) => quoteCommand(["firewall-cmd", "-q", ...when, `--zone=${zone}`, ...added]));
}

function zoneOf(link: string | undefined, zones: readonly FirewalldZone[]): FirewalldZone | undefined {
  return (
    zones.find(({ interfaces }) => link !== undefined && interfaces.includes(link)) ??
    zones.find(({ isDefault }) => isDefault)
  );
}
