#!/usr/bin/env bash
# The runner keeps scripts apart: one sees neither the ports nor the processes of another, and leaves none behind.
. "$(dirname "$0")/../lib/agent.sh"
nsenter --net=/proc/self/ns/net true || skip_test "a network of its own needs the host's root"

# isolated MARKS COMMANDS
isolated() {
  printf '#!/bin/sh\n# %s\n%s\n' "$1" "$2" >"$work/planted.sh"
  chmod +x "$work/planted.sh"
  /src/tests/integration/isolated "$work/planted.sh"
}

start_files
echo neighbour >"$work/www/index.html"
fetch="curl -sS http://127.0.0.1:$((port + 1))/"
until_text "a neighbour listens" neighbour sh -c "$fetch"

refused "its port is out of reach" 'Failed to connect' isolated '' "$fetch"
expect_text "but for a download" neighbour isolated '' "/src/tests/integration/online $fetch"
expect_text "and for a script that asks for the network" neighbour isolated '(online)' "$fetch"

for marks in '' '(online)'; do
  lacks "its processes are hidden $marks" httpd isolated "$marks" 'ps -eo args'
  exits "a script's status is passed on $marks" 7 isolated "$marks" "exec 9>$work/lock; flock 9; setsid -f sleep 600; exit 7"
  expect "and its daemon has ended $marks" flock -n "$work/lock" true
done
end_test
