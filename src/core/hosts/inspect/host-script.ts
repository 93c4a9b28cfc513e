import { engineUnits } from "../../../providers/hosts.ts";
import { sayProof } from "../host-proof.ts";
import {
  daemonJsonFile,
  earlyBindFile,
  installingFile,
  mountDropInFile,
  ownedLoginsFile,
  sysctlFile,
} from "../steps/paths.ts";
import { engineState } from "./engine-state.ts";
import { zonesScript } from "./firewalld.ts";
import { hostNetworkScript } from "./host-network.ts";
import { inputRulesScript } from "./input-rules.ts";
import { portLines } from "./port-holders.ts";

/**
 * `apt_holder` reports the process that holds a lock of apt or dpkg, as `name (pid N)`. The kernel lists the processes that hold
 * any POSIX lock; the one we want has the lock file open. Comparing files instead of inode numbers also works on overlay file
 * systems, where the two numbers differ.
 */
const aptHolderFunction = `
apt_holder() {
  while read -r _ kind _ _ pid _; do
    [ "$kind" = POSIX ] && [ -d "/proc/$pid/fd" ] || continue
    for lock in /var/lib/dpkg/lock-frontend /var/lib/dpkg/lock /var/lib/apt/lists/lock /var/cache/apt/archives/lock; do
      [ -e "$lock" ] || continue
      for fd in "/proc/$pid/fd"/*; do
        [ "$fd" -ef "$lock" ] || continue
        read -r name <"/proc/$pid/comm" || name=unknown
        say aptHolder "$name (pid $pid)"
        return 0
      done
    done
  done </proc/locks
}`;

/**
 * `cloud_init` reports cloud-init's state in one or two words, or `absent`. It first reads the files under /run that cloud-init's
 * own status command uses, which avoids starting Python.
 */
const cloudInitFunction = `
cloud_init() {
  command -v cloud-init >/dev/null 2>&1 || { say cloudInit absent; return 0; }
  if [ -e /run/cloud-init/disabled ]; then say cloudInit disabled; return 0; fi
  if [ -e /run/cloud-init/result.json ]; then
    if tr -d ' \\n' </run/cloud-init/result.json | grep -q '"errors":\\[\\]'; then say cloudInit done; else say cloudInit error; fi
    return 0
  fi
  state=$(cloud-init status 2>/dev/null | sed -n 's/^status: //p')
  case $state in
    not*) case $(systemctl is-system-running 2>/dev/null) in initializing|starting) ;; *) state=idle ;; esac ;;
  esac
  say cloudInit "\${state:-unknown}"
}`;

/**
 * `modules` reports those that are `missing`. A look also reports as `unloaded` those that are yet to be loaded, or of which only an
 * attempt can tell, as in a container. No attempt is made if the kernel's configuration rules a module out.
 */
const modulesFunction = `
configured() { # option, and y or m
  [ -n "$config" ] || config=$({ zcat /proc/config.gz || cat "/boot/config-$kernel"; } 2>/dev/null |
    grep -E '^CONFIG_(NET|OVERLAY_FS|VXLAN|BRIDGE_NETFILTER|IP_VS|NF_TABLES|INET_ESP)='; echo .)
  case $config in *"CONFIG_$1=$2"*) ;; *) return 1 ;; esac
}
built_in() { configured "$1" y; }
ruled_out() { built_in NET && ! configured "$1" m; }
there() {
  [ ! -d "/sys/module/$1" ] || return 0
  case $1 in
    overlay) grep -qw overlay /proc/filesystems ;;
    ip_vs) [ -e /proc/net/ip_vs ] ;;
    br_netfilter) [ -e /proc/sys/net/bridge/bridge-nf-call-iptables ] ;;
    *) return 1 ;;
  esac
}
works() {
  [ -z "$PEEK" ] || return 1
  case $1 in
    vxlan) unshare --net ip link add belt0 type vxlan id 1 dstport 4789 2>/dev/null ;;
    esp4)
      unshare --net ip xfrm state add src 127.0.0.1 dst 127.0.0.1 proto esp spi 1 mode transport \\
        aead 'rfc4106(gcm(aes))' 0x0000000000000000000000000000000000000001 64 2>/dev/null ;;
    *) return 1 ;;
  esac
}
unloaded() { [ -z "$PEEK" ] || say unloaded "$1"; }
module() {
  if there "$1"; then :
  elif modprobe $PEEK -q "$1" 2>/dev/null; then unloaded "$1"
  elif built_in "$2"; then :
  elif ruled_out "$2"; then say missing "$1"
  elif ! works "$1"; then say missing "$1"; unloaded "$1"
  fi
}
modules() {
  config=
  module overlay OVERLAY_FS
  module vxlan VXLAN
  module br_netfilter BRIDGE_NETFILTER
  module ip_vs IP_VS
  module esp4 INET_ESP
}`;

/** Loads the kernel modules that swarm uses, and reports those that are missing. */
export const modulesScript = `${modulesFunction}
kernel=$(uname -r)
modules`;

/** `engine_unit` reports whether the engine runs. It sets how the engine is started, and the files that say so. */
const engineUnitFunction = `
engine_unit() {
  command= fragment= dropins= variables=
  while IFS= read -r line && [ -n "$line" ]; do
    value=\${line#*=}
    case $line in
      ActiveState=*) say active "$value" ;;
      ExecStart=*) command=\${value#*'argv[]='}; command=\${command%%' ; '*} ;;
      FragmentPath=*) fragment=$value ;;
      DropInPaths=*) dropins=$value ;;
      EnvironmentFiles=*) variables="$variables "\${value%' (ignore_errors='*} ;;
    esac
  done <<END
${engineState}
END
}`;

/**
 * `engine_start` reports how systemd starts the engine: the command, and the lines with options in the unit's files and in its
 * files with variables. It also sets \`root\` to the engine's data folder.
 */
const engineStartFunction = `
engine_start() {
  say start "$command"
  lines=
  while IFS= read -r line; do
    text=\${line#*:*:}
    case \${text#"\${text%%[![:space:]]*}"} in ''|'#'*|';'*|ExecReload*) continue ;; esac
    say option "$line"
    lines="$lines$line
"
  done <<END
$(grep -snE '(^|[[:space:]="])--?[A-Za-z]' $fragment $dropins $variables /dev/null)
END
  root=$(sed -nE 's/.*(--data-root|--graph|"data-root"|"graph")[=: ]+"?([^" ]+).*/\\2/p' - ${daemonJsonFile} 2>/dev/null <<END
$lines
END
  )
  root=\${root##*'
'}
}`;

/**
 * `packages` asks dpkg once. It reports an install that was cut off and what is in the engine's place, and sets \`installed\` to the
 * version of the engine's package.
 */
const packagesFunction = `
packages() {
  installed= incomplete=
  [ ! -e ${installingFile} ] || incomplete=yes
  while read -r state package version; do
    case $state:$package in
      installed:docker.io|installed:docker-ce) installed=\${version#*:} ;;
      installed:podman-docker) say instead podman-docker ;;
      *:podman-docker) ;;
      half-*|unpacked:*) incomplete=yes ;;
    esac
  done <<END
$(dpkg-query -W -f '\${db:Status-Status} \${Package} \${Version}\\n' \\
  docker.io docker-cli docker-ce docker-ce-cli containerd containerd.io runc podman-docker 2>/dev/null)
END
  [ -z "$incomplete" ] || say incomplete yes
}`;

/** `engine_version` reports the engine's version: the package's if it is from one, since dockerd itself takes long to tell. */
const engineVersionFunction = `
engine_version() {
  version=\${installed%%-*}
  case $(command -v dockerd):$version in
    *'~'*|*:) say dockerd "$(dockerd --version 2>/dev/null)" ;;
    /usr/bin/dockerd:*|/usr/sbin/dockerd:*) say dockerd "version $version" ;;
    *) say dockerd "$(dockerd --version 2>/dev/null)" ;;
  esac
}`;

/** Reports what is in the way of an engine before there is one: masked units, and programs in its place; and whether we set logins. */
const obstaclesScript = `
for unit in ${engineUnits.join(" ")}; do
  [ ! "/etc/systemd/system/$unit" -ef /dev/null ] || say masked "$unit"
done
[ ! -d /snap/docker/current ] || say instead snap
[ ! -e ${ownedLoginsFile} ] || say logins yes`;

/** Reports a firewall of the host that drops what it does not name, and what ufw or firewalld let in. */
const filterScript = `
if [ -e /etc/ufw/ufw.conf ] && grep -qs '^ENABLED=yes' /etc/ufw/ufw.conf && ! grep -qs '^DEFAULT_INPUT_POLICY="ACCEPT"' /etc/default/ufw; then
  say filter ufw
  sed -n 's/^### tuple ### allow \\([a-z]*\\) \\([0-9a-z:,]*\\) .* in.*/\\1 \\2/p' /etc/ufw/user.rules 2>/dev/null |
    while IFS= read -r rule; do say allowed "$rule"; done
elif command -v firewall-cmd >/dev/null && systemctl -q is-active firewalld.service 2>/dev/null; then
  say filter firewalld${zonesScript}
else${inputRulesScript}
fi`;

/** Reports the IPv4 networks to which a host has a route, except the default one. */
export const networksScript = `
ip -4 route show 2>/dev/null | while read -r to next _; do
  case $to in blackhole|unreachable|prohibit|throw) to=$next ;; esac
  case $to in default) ;; */*) say network "$to" ;; *.*) say network "$to/32" ;; esac
done`;

/**
 * Reports everything in HostFacts, on any Linux with a POSIX shell. It loads kernel modules on a host that is not a node yet, and
 * changes nothing else. Every program and every subshell costs milliseconds on each machine, so it starts few.
 */
export const hostScript = `${aptHolderFunction}
${engineUnitFunction}
${engineStartFunction}
${packagesFunction}
${engineVersionFunction}
${cloudInitFunction}
${modulesFunction}
say now "$(date +%s)"
read -r os kernel machine <<END
$(uname -srm)
END
say os "$os"
say kernel "$kernel"
say machine "$machine"
for file in /etc/os-release /usr/lib/os-release; do
  [ -r "$file" ] || continue
  (ID=; VERSION_ID=; VERSION_CODENAME=; . "$file"
   say system "$ID"; say version "$VERSION_ID"; say codename "$VERSION_CODENAME")
  break
done
if [ -d /run/systemd/system ]; then say systemd yes; fi
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then say cgroup 2; else say cgroup 1; fi
engine_unit
packages
root=
if command -v dockerd >/dev/null 2>&1; then engine_start; engine_version; fi
root=\${root:-/var/lib/docker}
${obstaclesScript}
while read -r _ _ _ free _; do
  case $free in *[!0-9]*) ;; *) say freeKiB "$free" ;; esac
done <<END
$(df -Pk / /var/lib "$root" 2>/dev/null)
END
set -- "$root"/containers/*
place=$root/swarm/docker-state.json
if [ -s "$place" ]; then
  say swarm yes
  say place "$place"
  IFS= read -r addresses <"$place" || say addresses "$addresses"
elif [ ! -e "$1" ]; then
  say unused yes
fi
if [ -n "$LIMITS" ] || [ ! -s "$place" ]; then modules; fi
cloud_init
apt_holder 2>/dev/null
while read -r _ interface family address _; do
  case $family in inet|inet6) say address "\${interface%%@*} \${address%%/*}" ;; esac
done <<END
$(ip -o addr show 2>/dev/null)
END
${filterScript}
{ read -r forward </proc/sys/net/ipv4/ip_forward; } 2>/dev/null
[ "$forward" != 0 ] || grep -qs '"ip-forward"[[:space:]]*:[[:space:]]*false' ${daemonJsonFile} || say lacksForwarding yes
{ read -r id </etc/machine-id; } 2>/dev/null || id=
say machineId "$id"
${sayProof}
{ read -r _ _ settings <${sysctlFile}; } 2>/dev/null || settings=
say settings "$settings"
[ ! -s ${earlyBindFile} ] || say bindsEarly yes
if { read -r _ _ awaited <${mountDropInFile}; } 2>/dev/null; then say mount "$awaited"; fi
${networksScript}
${hostNetworkScript}
${portLines}
say end yes`;

/** {@link hostScript} without loading kernel modules: it only checks for them, on a node only if its `limits` are wanted. */
export function peekScript(limits: boolean): string {
  return `PEEK=-n LIMITS=${limits ? "yes" : ""}\n${hostScript}`;
}

/** Reports only what can block apt; polled while something does. */
export const readyScript = `${aptHolderFunction}
${cloudInitFunction}
cloud_init
apt_holder 2>/dev/null
true`;
