import { runtimePackages } from "./runtime.ts";

/** Tasks depend on these, whatever their packages contain. As shell patterns. */
const underTasks = [...runtimePackages.split(" "), "crun", "docker*", "moby-*", "tini*"];

/** These have install scripts, which restart nothing but sshd. */
const harmless = "ca-certificates git less nano openssh-* openssl sudo tzdata vim vim-common vim-runtime vim-tiny";

/** The folders of programs, libraries and their data, as opposed to kernels, firmware, units and settings. */
const plainFolders = String.raw`^\./(usr/)?(s?bin|share|include|libexec|lib/[^/]*-linux-[^/]*)/`;

/**
 * The shell function `restarts_nothing NAME=VERSION...`. It succeeds only if these upgrades merely replace files that no process of the
 * host has loaded, and so fails for all that it cannot read. New versions are downloaded to a temporary folder, but only once the
 * installed ones have passed: a kernel never is.
 */
export const restartFunctions = `
has_scripts() { grep -qxE '(pre|post)(inst|rm)'; }
restarts_nothing() (
  [ -z "$(dpkg --audit 2>&1)$(ls /var/lib/dpkg/updates)" ] || exit 1
  work=$(mktemp -d /var/tmp/beltkit-packages.XXXXXX) && cd "$work" || exit 1
  trap 'rm -rf "$work"' EXIT
  # Without /usr, because dpkg may know a file by its path from before /lib became a link.
  for process in /proc/[0-9]*; do
    if [ "$process/ns/pid" -ef /proc/self/ns/pid ]; then echo "$process/maps"; fi
  done | xargs cat 2>/dev/null | awk '$6 ~ "^/" { sub("^/usr", "", $6); if (!seen[$6]++) print $6 }' >loaded
  [ -s loaded ] || exit 1
  unread=
  for upgrade in "$@"; do
    name=\${upgrade%%=*}
    there "$name" || exit 1
    case \${name%%:*} in
      ${underTasks.join("|")}) exit 1 ;;
      ${harmless.replaceAll(" ", "|")}) continue ;;
    esac
    dpkg-query --control-list "$name" >parts && ! has_scripts <parts || exit 1
    dpkg-query -L "$name" >files && ! sed 's,^/usr,,' files | grep -qxFf loaded || exit 1
    unread="$unread $upgrade"
  done
  [ -n "$unread" ] || exit 0
  mkdir -m 700 new && chown _apt new && chmod 711 . || exit 1
  (cd new && timeout 300 apt-get -q download $unread) || exit 1
  for deb in new/*.deb; do
    rm -rf control
    dpkg-deb -e "$deb" control && ! ls control | has_scripts || exit 1
    ! grep -qsvE '^(#|$)| ldconfig$' control/triggers || exit 1
    dpkg-deb -c "$deb" >files && ! awk '!/^d/ { print $6 }' files | grep -qvE '${plainFolders}' || exit 1
  done
)`;
