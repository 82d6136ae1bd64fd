#!/usr/bin/env bash
# After 10,000 short allocations and a collection, an agent has the memory that it had after 2,000. (long)
. "$(dirname "$0")/../lib/service.sh"
configure
printf 'plugin "raw_exec" {\n config { enabled = true }\n}\ntelemetry {\n prometheus_metrics = true\n publish_allocation_metrics = true\n}\n' \
  >>"$work/agent.hcl"
# Each thread's heap keeps free pages, and a busy host uses more threads. With one heap, only a leak adds up.
MALLOC_ARENA_MAX=1 start_node
expect "a variable is written" steppe var put nomad/jobs word=hello

unfinished() { get "$STEPPE_ADDR/v1/jobs" | jq 'map(select(.Status != "dead")) | length'; }
completed() { get "$STEPPE_ADDR/v1/jobs" | jq '[.[].JobSummary.Summary.g.Complete] | add'; }
left_over() { steppe system gc; find "$data/alloc" -mindepth 1 -maxdepth 1 -not -name .logs | wc -l; }
# An agent saves its state and returns its free pages within half a minute of quiet.
memory_kib() { sleep 35; awk '/^RssAnon/ {print $2}' "/proc/$agent_pid/status"; }

# 500 allocations in ten jobs, each with a port, a service and a template.
round() {
  for number in $(seq 10); do
    driver=raw_exec job "short-$1-$number" 'command = "/bin/true"' \
      "$(template '{{ (nomadVar "nomad/jobs").word }} {{ len (service "other") }}')" "count = 50
    network {
      port \"p\" {}
    }
    service {
      name = \"short-$1-$number\"
      port = \"p\"
    }"
    until_text "its allocations end" '^0$' unfinished >/dev/null || exit
  done
  expect_text "round $1 has run" '^500$' completed
  until_text "and is collected" '^0$' left_over || exit
}

for n in $(seq 4); do round "$n"; done
early=$(memory_kib)
for n in $(seq 5 20); do round "$n"; done
late=$(memory_kib)
expect "from $early KiB to $late KiB, the agent has grown by at most 10 %" test "$late" -le $((early * 11 / 10))
end_test
