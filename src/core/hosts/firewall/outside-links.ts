/**
 * The shell function `outside_links`, which prints the links with outside traffic: `bridge NAME` for each bridge that has such a
 * link as a port, or a default route, and `link NAME` for each Ethernet link that is neither a bridge port nor a VLAN. Containers
 * and virtual machines are connected by links without hardware or another link below them. Source:
 * Documentation/ABI/testing/sysfs-class-net of the kernel.
 */
export const outsideLinksScript = `
default_routes() {
  while read -r link to _ _ _ _ _ mask _; do [ "$to$mask" != 0000000000000000 ] || echo "$link"; done </proc/net/route
  [ -r /proc/net/ipv6_route ] || return 0
  while read -r to length _ _ _ _ _ _ _ link; do
    case "$to$length" in *[!0]*) ;; *) echo "$link" ;; esac
  done </proc/net/ipv6_route
}
stands_on() { for below; do if [ -e "$below" ]; then return 0; fi; done; return 1; }
outside_links() (
  outward=" $(default_routes | tr '\\n' ' ')"
  cd /sys/class/net || exit 1
  for link in *; do
    if [ -d "$link/bridge" ]; then set -- "$link"/brif/*/device "$link"/brif/*/lower_*
    else set -- "$link/device" "$link"/lower_*; fi
    case "$outward" in *" $link "*) ;; *) stands_on "$@" || continue ;; esac
    if [ -d "$link/bridge" ]; then echo "bridge $link"; fi
    if [ "$(cat "$link/type")" != 1 ] || [ -e "$link/master" ] || grep -q '^DEVTYPE=.*vlan' "$link/uevent"; then continue; fi
    echo "link $link"
  done
)`;
