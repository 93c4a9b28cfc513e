import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rename, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";

type Name = "nginx" | "postgres" | "redis";

interface Recipe {
  /** Shell commands in the image's root. `take` and `$unpacked` are those of {@link base}. */
  readonly fill: string;
  readonly files?: Readonly<Record<string, string>>;
  readonly config: Readonly<Record<string, unknown>>;
}

const data = "/var/lib/postgresql/data";

export const recipes: Readonly<Record<Name, Recipe>> = {
  nginx: {
    fill: `take usr/sbin/nginx
mkdir -p var/lib/nginx var/log/nginx
cp "$unpacked/etc/nginx/mime.types" etc/nginx/
ln -s /dev/stdout var/log/nginx/access.log
ln -s /dev/stderr var/log/nginx/error.log`,
    files: {
      "etc/nginx/nginx.conf": "events {}\nhttp { server { listen 80; root /usr/share/nginx/html; } }\n",
      "usr/share/nginx/html/index.html": "nginx\n",
    },
    config: { Cmd: ["nginx", "-g", "daemon off;"] },
  },
  postgres: {
    fill: `version=$(ls "$unpacked/usr/lib/postgresql")
home=usr/lib/postgresql/$version
for program in postgres initdb psql pg_dump pg_dumpall pg_ctl pg_isready; do take $home/bin/$program; ln -s /$home/bin/$program bin/; done
take $home/lib/plpgsql.so $home/lib/dict_snowball.so
mkdir -p usr/share/postgresql usr/share/zoneinfo run/postgresql .${data}
cp -r "$unpacked/usr/share/postgresql/$version" usr/share/postgresql/
rm -rf usr/share/postgresql/$version/man
ln -s ../run var/run
install -D /bin/dash dash/sh
chown 70:70 run/postgresql .${data}
chmod 700 .${data}`,
    files: {
      "start-postgres": `set -e
# SIGTERM would make the server wait for its clients.
trap 'kill -INT $!; wait; exit' TERM
if [ ! -e "$PGDATA/initialised" ]; then
  rm -rf "$PGDATA"/*
  initdb --no-sync --no-locale -E UTF8 --auth-local=trust --auth-host=scram-sha-256 --pwfile="$POSTGRES_PASSWORD_FILE"
  echo "host all all all scram-sha-256" >> "$PGDATA/pg_hba.conf"
  touch "$PGDATA/initialised"
fi
postgres -c 'listen_addresses=*' -c jit=off -c shared_buffers=16MB &
wait $!
`,
    },
    config: { Cmd: ["sh", "/start-postgres"], User: "postgres", Env: [`PGDATA=${data}`] },
  },
  redis: {
    // The server is a link to redis-check-rdb, which looks at the name that it is called by.
    fill: `take usr/bin/redis-check-rdb usr/bin/redis-cli
mv usr/bin/redis-check-rdb usr/bin/redis-server
mkdir data`,
    config: { Cmd: ["redis-server", "--protected-mode", "no"], WorkingDir: "/data" },
  },
};

/** Unpacks the servers, and those of their libraries that this host lacks. Nothing is installed. */
const unpack = ({
  packages,
  unpacked,
}: ImageSet<string>) => `needed() { apt-get -s install --no-install-recommends "$@" ${packages} | awk '/^Inst/ { print $2 }'; }
download() {
  apt-get download -q -o APT::Sandbox::User=root \\
    $(needed -o Dir::State::status=/dev/null | grep -E '^(${unpacked})') \\
    $(needed | grep ^lib | grep -vE 'llvm|z3|perl')
}
download && ls ${packages.split(" ")[0]}* || { apt-get update -q; download; }
for package in *.deb; do dpkg-deb -x "$package" unpacked; done`;

/** Busybox, the users, and `take`, which copies programs with their libraries. */
const base = `unpacked=$(cd ../../unpacked && pwd)
take() {
  for file; do
    install -D "$unpacked/$file" "$file"
    LD_LIBRARY_PATH=$(printf %s: "$unpacked"/usr/lib/*-linux-gnu "$unpacked"/lib/*-linux-gnu) ldd "$file" > ../libraries
    if grep "not found" ../libraries >&2; then exit 1; fi
    sed -nE 's|.*[[:space:]](/.*) \\(0x.*|\\1|p' ../libraries | while read -r library; do install -D "$library" ".\${library#"$unpacked"}"; done
  done
}
mkdir -p bin etc run
mkdir -m 1777 tmp
cp /bin/busybox bin/
for tool in $(bin/busybox --list | grep -vx busybox); do ln -s busybox "bin/$tool"; done
printf '%s\\n' root:x:0:0::/:/bin/sh postgres:x:70:70::/tmp:/bin/sh nobody:x:65534:65534::/:/bin/sh > etc/passwd
printf '%s\\n' root:x:0: postgres:x:70: nogroup:x:65534: > etc/group`;

/**
 * Tars that `docker load` takes, with Debian's servers and busybox, tagged `localhost:1/NAME:1`. Needs root and apt. They are
 * kept until this file changes.
 *
 * - nginx serves port 80 by /etc/nginx/nginx.conf.
 * - postgres sets the password of the user postgres from the file POSTGRES_PASSWORD_FILE, at its first start only. With
 *   /dash in the PATH, its `sh` is Debian's.
 * - redis has no password.
 */
export async function appImages(): Promise<Readonly<Record<Name, string>>> {
  const unpacked = "nginx|redis-tools|postgresql-(client-)?[0-9]";
  return await imagesOf({ packages: "nginx postgresql redis-server", unpacked, recipes });
}

/** Images that are built and cached together. */
interface ImageSet<Key extends string> {
  readonly packages: string;
  /** A pattern for the packages whose files the recipes take. */
  readonly unpacked: string;
  readonly recipes: Readonly<Record<Key, Recipe>>;
}

export async function imagesOf<Key extends string>(set: ImageSet<Key>): Promise<Readonly<Record<Key, string>>> {
  const version = sha256((await readFile(import.meta.filename)) + JSON.stringify(set)).slice(0, 12);
  const cache = path.resolve(import.meta.dirname, "../../node_modules/.cache/app-images", version);
  if (!existsSync(cache)) await build(set, cache);
  const tars = Object.keys(set.recipes).map((name) => [name, path.join(cache, `${name}.tar`)]);
  return Object.fromEntries(tars);
}

async function build(set: ImageSet<string>, cache: string): Promise<void> {
  await mkdir(path.dirname(cache), { recursive: true });
  const work = await mkdtemp(`${cache}-`);
  try {
    await mkdir(path.join(work, "tars"));
    await shell(unpack(set), work);
    for (const [name, recipe] of Object.entries(set.recipes)) await buildImage(name, recipe, path.join(work, name));
    await rename(path.join(work, "tars"), cache).catch((error: unknown) => {
      if (!existsSync(cache)) throw error; // otherwise another test was faster
    });
  } finally {
    await rm(work, { recursive: true });
  }
}

async function buildImage(name: string, { fill, files = {}, config }: Recipe, folder: string): Promise<void> {
  const root = path.join(folder, "root");
  await mkdir(root, { recursive: true });
  for (const [file, text] of Object.entries(files)) {
    await mkdir(path.dirname(path.join(root, file)), { recursive: true });
    await writeFile(path.join(root, file), text);
  }
  await shell(
    `${base}\n${fill}\nchmod -R a+rX bin etc usr\nchmod a+rX . *\ntar --numeric-owner -cf ../layer.tar .`,
    root,
  );
  const image = JSON.stringify({
    architecture: process.arch === "x64" ? "amd64" : process.arch,
    os: "linux",
    config,
    rootfs: { type: "layers", diff_ids: [`sha256:${sha256(await readFile(path.join(folder, "layer.tar")))}`] },
  });
  const Config = `${sha256(image)}.json`;
  await writeFile(path.join(folder, Config), image);
  const manifest = [{ Config, RepoTags: [`localhost:1/${name}:1`], Layers: ["layer.tar"] }];
  await writeFile(path.join(folder, "manifest.json"), JSON.stringify(manifest));
  await shell(`tar -cf ../tars/${name}.tar layer.tar ${Config} manifest.json`, folder);
}

async function shell(script: string, cwd: string): Promise<void> {
  await promisify(execFile)("sh", ["-ec", `umask 022\n${script}`], { cwd });
}

function sha256(content: string | Buffer): string {
  return createHash("sha256").update(content).digest("hex");
}
