/** What the engine in the tests' images is, and what {@link offerNewerEngine} makes of it. */
export const engineVersions = { old: "26.1.5", newer: "26.1.9" };

/** Turns tini into the package that replaces it. */
const asReplacement = `sed -i -e 's/^Package: tini$/Package: tini-static\\nReplaces: tini\\nBreaks: tini/' \\
    -e '/^Depends:/s/\\<tini\\>/tini-static/' "$package/DEBIAN/control"`;

/**
 * A shell script that offers a machine's apt a newer version of the engine that is installed there, from a folder: the same files
 * in packages with another version, which the programs tell too. As from Debian 13's engine to the next one, tini-static takes the
 * place of tini.
 */
export const offerNewerEngine = offer(engineVersions.newer);

/** The same, and the version that is installed there. */
export const offerBothEngines = `${offer(engineVersions.newer)}${offer(engineVersions.old)}`;

/** Offers a still newer engine, which tells its version and dies when it is started. */
export const offerCrashingEngine = offer(
  "26.2.0",
  `if [ $package = docker.io ]; then
    mv $package/usr/sbin/dockerd $package/usr/sbin/dockerd.sound
    printf '#!/bin/sh\\ncase $1 in --v*) exec /usr/sbin/dockerd.sound "$@" ;; esac\\nkill -SEGV $$\\n' >$package/usr/sbin/dockerd
    chmod +x $package/usr/sbin/dockerd
  fi`,
);

function offer(version: string, alteration = ""): string {
  return `
repository=/srv/engine-${version}
mkdir -p $repository && cd $repository
for package in docker.io docker-cli tini; do
  mkdir -p "$package/DEBIAN"
  dpkg -L "$package" | while read -r file; do
    if [ -L "$file" ] || [ -f "$file" ]; then cp -a --parents "$file" "$package"; fi
  done
  for part in conffiles preinst postinst prerm postrm; do
    if [ -e "/var/lib/dpkg/info/$package.$part" ]; then cp "/var/lib/dpkg/info/$package.$part" "$package/DEBIAN"; fi
  done
  dpkg-query -s "$package" | sed -e '/^Status:/d' -e '/^Conffiles:/,/^[^ ]/{/^Conffiles:/d;/^ /d}' \\
    -e '/^Version:/s/${engineVersions.old}/${version}/' >"$package/DEBIAN/control"
  ${version === engineVersions.newer ? asReplacement : ""}
  for program in usr/sbin/dockerd usr/bin/dockerd usr/bin/docker; do
    if [ -f "$package/$program" ]; then sed -i 's/${engineVersions.old}/${version}/g' "$package/$program"; fi
  done
  ${alteration}
  dpkg-deb --root-owner-group -Znone --build "$package" "$package.deb" >/dev/null
  rm -r "$package"
  { dpkg-deb -f "$package.deb"; echo "Filename: ./$package.deb"; echo "Size: $(stat -c %s "$package.deb")"
    echo "SHA256: $(sha256sum "$package.deb" | cut -d ' ' -f 1)"; echo; } >>Packages
done
echo "deb [trusted=yes] file:$repository ./" >/etc/apt/sources.list.d/engine-${version}.list
`;
}
