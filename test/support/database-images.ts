import { imagesOf, recipes } from "./app-images.ts";

/**
 * Debian's servers, started the way that the official images start theirs: on an empty folder, a temporary server without TCP comes
 * first, and stays for SETUP_SECONDS. They are tagged `localhost:1/NAME:1`, and their `sh` is dash.
 */
export function databaseImages() {
  const path = "PATH=/dash:/usr/sbin:/usr/bin:/bin";
  const pg = {
    fill: recipes.postgres.fill,
    files: {
      start: `set -e
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  user=\${POSTGRES_USER:-postgres}
  initdb -U "$user" --no-sync --no-locale -E UTF8 -A trust --pwfile="$POSTGRES_PASSWORD_FILE"
  echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
  pg_ctl -w -o "-c listen_addresses=" start
  sleep \${SETUP_SECONDS:-0}
  [ "\${POSTGRES_DB:=$user}" = postgres ] || psql -U "$user" -c "create database $POSTGRES_DB" postgres
  pg_ctl -w stop
fi
exec postgres -c 'listen_addresses=*' -c jit=off -c shared_buffers=16MB
`,
    },
    config: {
      Cmd: ["sh", "/start"],
      User: "postgres",
      Env: [path, "PGDATA=/var/lib/postgresql/data"],
      ExposedPorts: { "5432/tcp": {} },
      StopSignal: "SIGINT",
    },
  };
  const mariadb = {
    fill: `take usr/sbin/mariadbd usr/bin/mariadb usr/bin/mariadb-dump usr/bin/my_print_defaults usr/bin/resolveip
cp "$unpacked/usr/bin/mariadb-install-db" usr/bin/
mkdir -p usr/share run/mysqld var/lib/mysql
for one in mysql mariadb; do [ ! -d "$unpacked/usr/share/$one" ] || cp -r "$unpacked/usr/share/$one" usr/share/; done
install -D /bin/dash dash/sh
chown 65534:65534 run/mysqld var/lib/mysql`,
    files: {
      "etc/my.cnf": "[mariadbd]\ndatadir=/var/lib/mysql\nskip-name-resolve\ninnodb_log_file_size=8M\n",
      start: `set -e
cd /var/lib/mysql
if [ ! -d mysql ]; then
  mariadb-install-db --force --skip-test-db --auth-root-authentication-method=normal --datadir=$PWD
  mariadbd --skip-networking &
  until mariadb -u root -e 'select 1'; do sleep 1; done
  sleep \${SETUP_SECONDS:-0}
  random=$(cat /proc/sys/kernel/random/uuid)
  printf '[mariadb-client]\\nuser=healthcheck\\npassword=%s\\n' $random >.my-healthcheck.cnf
  mariadb -u root -e "create database $MARIADB_DATABASE; create user healthcheck@localhost identified by '$random';
    set password = password('\${MARIADB_ROOT_PASSWORD:-$(cat $MARIADB_ROOT_PASSWORD_FILE)}'); shutdown"
  wait
fi
exec mariadbd
`,
    },
    config: { Cmd: ["sh", "/start"], User: "nobody", Env: [path], ExposedPorts: { "3306/tcp": {} } },
  };
  const unpacked = "mariadb-(server|client)|postgresql-(client-)?[0-9]";
  return imagesOf({ packages: "mariadb-server postgresql", unpacked, recipes: { pg, mariadb } });
}
