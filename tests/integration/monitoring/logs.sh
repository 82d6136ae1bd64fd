#!/usr/bin/env bash
# Logs across nodes: searching and following, after an allocation's removal, and a failure's last lines after its node is gone.
. "$(dirname "$0")/../lib/data.sh"
agent_settings='logs { retention_size = "1MiB" }'
texts() { steppe log search -json "$@" | jq -r .Text | paste -sd ' '; }
with_status() { "$@" 2>&1 | paste -sd ' ' | tr -d '\n'; echo " status ${PIPESTATUS[0]}"; }
collected() { steppe job stop -purge -detach "$1" >/dev/null 2>&1; steppe system gc; find c1/data/alloc -maxdepth 1 -name '*-*' | wc -l; }
form_plain_cluster s1 c1 c2

mkfifo ping pong
batch_job ping c1 "exec cat 0<>$work/ping"
batch_job pong c2 "exec cat 0<>$work/pong >&2"
for name in ping pong; do until_text "$name runs" '^running$' job_states $name || exit; done
say() { echo "$2" >"$1"; until_text "$1 says $2" "$2" texts -job "$1"; sleep 0.05; }
say ping one; say pong two
middle=$(date -u +%FT%T.%NZ); sleep 0.05
say ping Three; say pong four

expect_text "nodes are merged by time" '^one two Three four$' texts
expect_text "a line has its time and origin" '^20[0-9T:-]+\.[0-9]{3}Z c2 pong/t [0-9a-f]{8} stderr  two$' steppe log search
expect_text "a pattern" '^two Three$' texts -i '^t'
expect_text "-since" '^Three four$' texts -since "$middle"
expect_text "-until and -n" '^two$' texts -until "$middle" -n 1
expect_text "-node, asked of another client" '^one Three$' ask c2 texts -node c1
expect_text "-stderr" '^two four$' texts -stderr
expect "the log file is as the task wrote it" cmp c1/data/alloc/*/alloc/logs/t.stdout.0 <(printf 'one\nThree\n')
marks_size() { stat -c %s c2/data/alloc/*/t/private/log-times.stderr.0 | awk '{print ($1 > 22 ? "both" : "one")}'; }
until_text "the executor saves the last time without further output" both marks_size  # the header and one mark are 22 bytes
expect_text "a bad pattern" 'not a regular expression: missing \)' steppe log search '('
expect_text "a bad time" 'since must be a duration' steppe log search -since yesterday

"$bin/steppe" log search -f -json -n 1 >followed 2>follow.log &
writer=$!
followed() { jq -r .Text followed | paste -sd ' '; }
until_text "-f begins with the last line" '^four$' followed
stop_agent_on c1 KILL
echo five >ping
until_text "-f names the node that is away" 'node c1 may be missing' cat follow.log
start_agent_on c1
until_text "and goes on where it was" '^four five$' followed
kill $writer

until_text "an allocation is removed" '^0$' collected ping
stop_agent_on c1; start_agent_on c1
until_text "its logs are kept with their times, over a restart" '^one two Three four five$' texts
for name in older newer; do
  batch_job $name c1 "seq 100000; echo $name"
  until_text "$name ends" '^complete$' job_states $name
  until_text "$name is removed" '^0$' collected $name
done
expect_text "the oldest logs give way at retention_size" '^newer$' texts -node c1 '[a-z]'

batch_job crash c2 'seq 100; printf "no database at sesame\033[2J" >&2; exit 3'
until_text "a failure's last lines reach the servers" 'no database' steppe log failures
steppe job stop -detach pong >/dev/null
until_text "a task is stopped" '^complete$' job_states pong
stop_agent_on c2 KILL
until_text "a search names the lost node" 'node c2 may be missing.* status 2$' with_status steppe log search -job crash
expect "the node is purged" steppe operator api -X POST "/v1/node/$(node_id c2)/purge" </dev/null
expect "the job is purged" steppe job stop -purge -detach crash
stop_agent_on s1 KILL; start_agent_on s1
until_text "the last lines outlive both" 'c2 crash/t .*Exit Code: 3   stdout  81 .* 100   stderr  no database at sesame\\x1b\[2J status 0' \
  with_status steppe log failures -job crash
expect_text "a requested stop is no failure" '^No failed tasks' steppe log failures -job pong
expect_text "they are nowhere on the server in the clear" '^ status 1$' with_status grep -rl sesame s1/data s1/agent.log

expect "another namespace" steppe namespace apply other
reader=$(token_with 'namespace "default" { capabilities = ["read-job"] }
namespace "other" { capabilities = ["read-logs"] }')
until_text "the node is back" newer texts newer
for command in search failures; do
  expect_text "log $command needs read-logs" 'Permission denied' as "$reader" log $command
  expect_text "in each namespace" '^No (lines|failed)' as "$reader" log $command -namespace '*'
done
end_test
