# The functions with which the releases' scripts check results. Recordings depend on what they mean: add to them, and change none.
set -o pipefail
command -v jq >/dev/null || { echo "These scripts need jq." && return 1; }

# Checks. `exits` leaves the command's stdout and stderr in the files `out` and `err`, which the others read.

is() { [ "$1" = "$2" ] || { printf 'expected: %s\n     got: %s\n' "$2" "$1" && false; }; }
exits() {
  "${@:2}" >out 2>err
  local code=$?
  tail -qc 3000 out err
  is "exit code $code" "exit code $1"
}
ok() { exits 0 "$@"; }
prints() { is "$(<out)" "$1"; }
has() {
  local pattern
  for pattern in "${@:2}"; do grep -Eq -- "$pattern" "$1" || { echo "$1 lacks $pattern:" && tail -c 3000 "$1"; return 1; }; done
}
lacks() { grep -rE -- "$2" "$1"; [ $? = 1 ]; }
says() { cat out err >said && has said "$@"; }
omits() { lacks out "$1" && lacks err "$1"; }
json() { is "$(jq "$1" out)" true; }
json_lines() { is "$(jq -Rn "[inputs | fromjson] | $1" out)" true; }
# Like `exits`, and the swarm's services, networks, secrets and configs stay as they were.
untouched() {
  local before
  before=$(contents) && exits "$@" && diff <(echo "$before") <(echo "$(contents)")
}
# Repeats a check, given as text, until it holds. Like all limits here, this one only ends what hangs.
eventually() {
  local end=$((SECONDS + 90))
  while ((SECONDS < end)); do
    eval "$1" &>/dev/null && return
    sleep 1
  done
  eval "$1"
}

# Commands

belt() { timeout --foreground -k 20 180 belt "$@"; }
on() { belt ssh "$1" -- "$2"; }
# Runs a command line at a terminal where nobody types, or where the keys in $2 are typed once the file `out` has "ready".
at_terminal() {
  rm -f keys && mkfifo keys
  [ $# = 1 ] || { eventually 'has out ready' && printf "$2" 1<>keys; } &
  TERM=xterm SHELL=/bin/bash timeout -k 20 60 script -qec "stty cols 200 rows 50; $1" /dev/null <>keys | stdbuf -o0 tr -d '\r'
}
# belt also looks beyond the PATH, so the client is covered, in a mount namespace of this command's own.
without_docker() {
  unshare --mount bash -c 'for file in $(type -ap docker); do mount --bind /dev/null "$file"; done; exec belt "$@"' - "$@"
}

# `start NAME PROGRAM…` runs a program in the background, with its output in NAME.out and NAME.err. `finish NAME` ends as it did.
declare -A started
start() {
  : >"$1.out" 2>"$1.err"
  env "${@:2}" >"$1.out" 2>"$1.err" &
  started[$1]=$!
}
signal() { kill "-$2" "${started[$1]}"; }
finish() {
  eventually "! signal $1 0" || signal "$1" KILL
  cat "$1.out" && cat "$1.err" >&2
  wait "${started[$1]}"
}

# The cluster

# `cluster mg1` or `cluster mg1 node1` starts these machines, each with the images box:1 and box:2.
cluster() {
  if [ $# = 1 ]; then sed -i /workers:/d cluster.yml; else sed -i 's/"node\[1:2\]"/node1/' cluster.yml; fi
  mkdir -p box/bin && mkdir -m 1777 box/tmp && cp /bin/busybox box/bin && box/bin/busybox --install box/bin || return
  tar -C box -cf box.tar . && belt up --yes || return
  local name
  for name; do
    belt env "$name" >~/"$name.env" && engine "$name" import -c 'CMD ["sleep", "1d"]' box.tar localhost:1/box:1 &&
      engine "$name" tag localhost:1/box:{1,2} || return
  done
}
# Results are read with plain docker, so that belt is not its own witness.
engine() { (. ~/"$1.env" && [ "$DOCKER_HOST" ] && exec timeout --foreground 180 docker "${@:2}"); }
docker() { engine mg1 "$@"; }
spec() { docker service inspect "$1" | jq -cr ".[0].Spec | $2"; }
image() { spec "$1" .TaskTemplate.ContainerSpec.Image; }
replicas() { spec "$1" .Mode.Replicated.Replicas; }
value() { spec "$1" "[.TaskTemplate.ContainerSpec.Env[]? | select(startswith(\"$2=\")) | ltrimstr(\"$2=\")][0]"; }
tasks() { docker service ps -q "$@" | sort | grep .; }
states() { docker service ps --format '{{.CurrentState}}' "$@" | cut -d' ' -f1 | sort | xargs; }
running() { states "$@" | grep -o Running | wc -l; }
inside() { docker exec "$(docker ps -ql -f status=running -f "name=^$1\.")" "${@:2}"; }
names() { docker "$1" ls --format '{{.Name}}' | sed -n "/^${2-${stack}_}/p" | sort | xargs || echo "no answer"; }
contents() {
  docker service ls -q | { mapfile -t ids && { ((${#ids[@]} == 0)) || docker service inspect -f '{{json .Spec}}' "${ids[@]}"; }; } &&
    names network && names secret && names config "\(belt-\)\?$stack"
}
remove_all() {
  local kind ids
  for kind; do ids=$(docker "$kind" ls -q) && { [ -z "$ids" ] || docker "$kind" rm $ids; } || return; done
}

# Stack files. `stack NAME` removes all services and begins NAME.yml, which the other functions then edit and deploy.

stack() {
  stack=$1
  printf '%s\n' 'version: "3.9"' 'x-box: &box { image: "localhost:1/box:1", stop_grace_period: 1s }' services: >"$stack.yml"
  remove_all service
}
# `service NAME KEYS` and `top KEY CONTENT` add or replace an entry.
service() { drop "$1" && echo "  $1: { <<: *box${2:+, $2} }" >>"$stack.yml"; }
top() { sed -i -e "/^$1:/d" -e "/^services:/i $1: { $2 }" "$stack.yml"; }
drop() { sed -i -E "/^ *$1:/d" "$stack.yml"; }
deploy() { belt stack deploy -c "$stack.yml" "$@" "$stack"; }
preview() { belt stack diff -c "$stack.yml" "$@" "$stack"; }
rollback() { belt stack rollback "$@" "$stack"; }
revisions() { belt stack ls "$stack" --json | jq -cr ".stacks[0].revisions | $1"; }

# Keys of services. A `gated` task ends, and a `slow` one becomes healthy, only once its node has the file /srv/open.
idle='deploy: { replicas: 0 }'
job='deploy: { mode: replicated-job, restart_policy: { condition: none } }'
once='deploy: { restart_policy: { condition: none } }'
versioned='environment: { V: "${V:-1}" }'
gated='volumes: ["/srv:/srv:ro"], command: [sh, -c, "until [ -e /srv/open ]; do sleep 1; done"]'
slow='volumes: ["/srv:/srv:ro"], healthcheck: { test: "test -e /srv/open", interval: 2s, retries: 999 }'
open_gate() { on mg1 'touch /srv/open'; }
close_gate() { on mg1 'rm -f /srv/open'; }
