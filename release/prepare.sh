#!/bin/sh
# What npm runs before it packs this folder, also a bare clone for `npm install git+...`, on whichever Node.js npm has.
set -eu
exec >&2 # `npm pack` prints the name of the tarball

# For a global install from git, npm prepares the clone with a second npm, which inherits --global and so links the clone to where
# the package is about to be unpacked. The package would vanish together with the clone.
place=${npm_config_global_prefix-}/lib/node_modules/beltkit
if [ -n "${_PACOTE_NO_PREPARE_-}" ] && [ -L "$place" ] && [ "$place" -ef . ]; then
  rm "$place"
  mkdir "$place"
fi

[ -x node_modules/node/bin/node ] && [ -d node_modules/rolldown ] || exec ./install
exec node_modules/node/bin/node release/build.ts
