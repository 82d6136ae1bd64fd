# Where tools/run keeps its state, and how it starts, awaits and stops its processes. Source it from the checkout's top.
# shellcheck disable=SC2034 # the other files of this folder use the variables

# The tests choose another folder, build and port. $state is relative, so it is valid in the build root too.
state=${STEPPE_RUN_STATE:-build/run}
tree=${STEPPE_RUN_TREE:-build/release}
port=${STEPPE_HTTP_PORT:-4646}

# After `--from SITE` all commands use the site's programs, until a start without it.
built_tree=$tree
site_tree=$state/site/programs
[ ! -d "$site_tree" ] || { tree=$site_tree; export STEPPE_SDK_PART=run; }

sdk() { tools/sdk/sdk run "$@"; }
die() { printf 'run: %s\n' "$*" >&2; exit 1; }
say() { printf '== %s\n' "$*"; }

# Ports of 127.0.0.1. The last three take a machine's number.
files_port() { echo $((port + 10)); }
registry_port() { echo $((port + 11)); }
node_port() { echo $((port + $1 - 1)); }
web_port() { echo $((port + 11 + $1)); }
tls_port() { echo $((port + 20 + $1)); }

listens() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }
# need_free PORT PURPOSE
need_free() {
  ! listens "$1" ||
    die "port $1 of 127.0.0.1, for $2, is in use: end what listens there, or choose another with STEPPE_HTTP_PORT"
}

# launch NAME COMMAND...: runs it in the build root, with NAME.pid and NAME.log. It does not inherit the lock.
launch() {
  setsid tools/sdk/sdk run "${@:2}" >"$state/$1.log" 2>&1 </dev/null 9>&- &
  echo $! >"$state/$1.pid"
}

# launch_server NAME PORT COMMAND...: also waits until it listens.
launch_server() {
  launch "$1" "${@:3}"
  for _ in $(seq 300); do
    listens "$2" && return 0
    [ -d "/proc/$(cat "$state/$1.pid")" ] || break
    sleep 0.2
  done
  tail -n 5 "$state/$1.log"
  die "nothing listens on port $2 (see $state/$1.log)"
}

# alive NAME PATTERN: the process of NAME.pid runs, and is still the one that was started.
alive() {
  local pid
  pid=$(cat "$state/$1.pid" 2>/dev/null) && [ -n "$pid" ] && [ -d "/proc/$pid" ] && tr '\0' ' ' <"/proc/$pid/cmdline" | grep -q "$2"
}

# Waits for process $1 to end, $2 seconds at most; a terminal sees them pass.
gone() {
  local step
  for step in $(seq $(($2 * 5))); do
    [ -d "/proc/$1" ] || return 0
    [ -t 1 ] && [ $((step % 5)) = 0 ] && printf '\r%d s\r' $((step / 5))
    sleep 0.2
  done
  return 1
}

# end NAME PATTERN [SIGNAL]
end() {
  alive "$1" "$2" || { rm -f "$state/$1.pid"; return 0; }
  local pid; pid=$(cat "$state/$1.pid")
  kill -"${3:-TERM}" "$pid"
  gone "$pid" 30 || die "process $pid does not end (see $state/$1.log)"
  rm -f "$state/$1.pid"
}

# await SECONDS COMMAND...: repeats the command until it succeeds. Its last line is shown as progress: in place on a
# terminal, and otherwise when it changes. Its other lines are shown only when the time is up.
await() {
  local limit=$1 began=$SECONDS output line shown='' code=1
  while [ $((SECONDS - began)) -lt "$limit" ]; do
    output=$("${@:2}" 2>&1) && { code=0; break; }
    line=${output##*$'\n'}
    if [ -t 1 ]; then
      printf '\r\033[K   %.68s (%d s)' "$line" $((SECONDS - began))
    elif [ "$line" != "$shown" ]; then
      printf '   %s\n' "$line"
    fi
    shown=$line
    sleep 2
  done

  [ ! -t 1 ] || printf '\r\033[K'
  [ "$code" = 0 ] || printf '%s\n' "$output" >&2
  return "$code"
}

# try PROGRESS COMMAND...: for `await`, which then shows PROGRESS and not the errors of a cluster that is starting.
try() { "${@:2}" || { printf '\n%s\n' "$1"; return 1; }; }
