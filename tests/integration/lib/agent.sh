# Sourced by the integration tests: an agent of their own on a port of their own, and its end.
set -uo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/verdict.sh"
bin=${STEPPE_BIN:-/src/build/release/bin}
work=$(mktemp -d /tmp/steppe-test-XXXXXX)
. "$(dirname "${BASH_SOURCE[0]}")/slot.sh"
agent_pid=
files_pid=
export STEPPE_ADDR=http://127.0.0.1:$port
steppe() { "$bin/steppe" "$@"; }

has_ready_node() { steppe node status 2>/dev/null | grep -q ready; }
# After a restart, the stored node is "ready" until the client registers, and then "initializing" for a moment.
agent_is_ready() {
  has_ready_node && [[ $(steppe operator api /v1/agent/health 2>&1 </dev/null) != *'no known servers'* ]] && has_ready_node
}
start_agent() {
  "$bin/steppe" agent -http-port "$port" "$@" >>"$work/agent.log" 2>&1 </dev/null &
  agent_pid=$!
  for _ in $(seq 600); do
    agent_is_ready && return 0
    [ -d "/proc/$agent_pid" ] || break
    sleep 0.1
  done
  echo "the agent did not come up"; cat "$work/agent.log"; exit 1
}
start_files() {
  mkdir -p "$work/www"
  busybox httpd -f -p 127.0.0.1:$((port + 1)) -h "$work/www" &
  files_pid=$!
}
stop_agent() {
  [ -n "$agent_pid" ] || return 0
  kill -TERM "$agent_pid" 2>/dev/null; wait "$agent_pid"; local code=$?
  agent_pid=
  return $code
}
kill_agent() { kill -KILL "$agent_pid"; wait "$agent_pid" 2>/dev/null; agent_pid=; }
# task_pid ALLOCATION TASK: the task's oldest process.
task_pid() {
  grep -lszx "NOMAD_ALLOC_ID=$1" /proc/[0-9]*/environ | xargs -r grep -lszx "NOMAD_TASK_NAME=$2" | cut -d/ -f3 |
    xargs -r ps -o pid= --sort=start_time -p | awk 'NR == 1 { print $1 }'
}
# An agent that ends leaves its tasks to the next one, and there is none.
end_tasks() {
  local process above
  for process in $(grep -las "NOMAD_ALLOC_DIR=$work/" /proc/[0-9]*/environ | cut -d/ -f3); do
    above=$(ps -o ppid= -p "$process")
    grep -qs '^steppe-exec' "/proc/${above// /}/comm" && kill -KILL $above 2>/dev/null  # it would keep the exit for that agent
    kill "$process" 2>/dev/null
  done

  # Redis and nginx overwrite their environment, so a container is also known by the layers of its root.
  for process in $(grep -las " / / .*lowerdir+\?=$work/" /proc/[0-9]*/mountinfo | cut -d/ -f3); do
    kill -KILL "$process" 2>/dev/null
  done
}
finish() {
  [ -n "$files_pid" ] && kill "$files_pid" 2>/dev/null
  stop_agent
  if declare -F at_end >/dev/null; then at_end; fi
  end_tasks
  if [ "$failures" != 0 ] && [ -e "$work/agent.log" ]; then echo "--- agent log"; tail -n ${STEPPE_TEST_LOG_LINES:-60} "$work/agent.log"; fi
  rm -rf "$work" 2>/dev/null
}
on_exit 'finish'

# expect NAME COMMAND...: the command succeeds.
expect() { local name=$1; shift; if "$@" >"$work/out" 2>&1; then ok "$name"; else bad "$name: $*"; cat "$work/out"; fi; }
# expect_text NAME PATTERN COMMAND...: its output matches.
expect_text() { local name=$1 pattern=$2; shift 2; "$@" >"$work/out" 2>&1; if grep -Eq -- "$pattern" "$work/out"; then ok "$name"; else bad "$name: no \"$pattern\" in the output of: $*"; cat "$work/out"; fi; }
# until_text NAME PATTERN COMMAND...: it matches in the end (a minute is generous).
until_text() {
  local name=$1 pattern=$2 end=$((SECONDS + 600)); shift 2  # for a command that itself waits: the logs are shown before the script is killed
  for _ in $(seq "${STEPPE_TEST_TRIES:-300}"); do [ $SECONDS -lt $end ] || break; "$@" >"$work/out" 2>&1; grep -Eq -- "$pattern" "$work/out" && { ok "$name"; return 0; }; sleep 0.2; done
  bad "$name: never \"$pattern\" in the output of: $*"; cat "$work/out"; return 1
}
# refused NAME PATTERN COMMAND...: the command fails, and its output names the expected error.
refused() {
  if "${@:3}" >"$work/out" 2>&1; then bad "$1: it succeeded: ${*:3}"
  elif grep -Eq -- "$2" "$work/out"; then ok "$1"; return
  else bad "$1: no \"$2\" in the output of: ${*:3}"; fi
  cat "$work/out"
}
# exits NAME STATUS COMMAND...: the command exits with exactly this status. For commands that fail silently.
exits() {
  "${@:3}" >"$work/out" 2>&1
  local status=$?
  if [ "$status" = "$2" ]; then ok "$1"; else bad "$1: status $status instead of $2 from: ${*:3}"; cat "$work/out"; fi
}
# no_match NAME GREP-ARGUMENT...: grep reads all its files and selects no line. An error, such as a missing file, is status 2.
no_match() { exits "$1" 1 grep "${@:2}"; }
# lacks NAME PATTERN COMMAND...: the command succeeds, and its output does not match.
lacks() {
  if "${@:3}" >"$work/lacks.out" 2>&1; then no_match "$1" -E -- "$2" "$work/lacks.out"
  else bad "$1: it failed: ${*:3}"; cat "$work/lacks.out"; fi
}
running_alloc() { steppe operator api "/v1/job/$1/allocations" | jq -r 'map(select(.ClientStatus == "running" and .DesiredStatus == "run")) | .[0].ID // empty'; }
