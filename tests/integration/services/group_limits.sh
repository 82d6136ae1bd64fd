#!/usr/bin/env bash
# (long) The most allocations stay together and reach each other, also by the most and longest names.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/limits.sh
disk_size=16G client_settings=$'memory_total_mb = 100000\ndisk_total_mb = 1000000\ndisk_free_mb = 1000000' form_cluster s1
allocs=$(limit kMaxAllocsTogether) names=$(limit kMaxNamesOfGroup) name_bytes=$(limit kMaxNameBytes)

# name_of NUMBER: the longest name. A label of DNS has at most 63 bytes.
name_of() { padded "$name_bytes" "n$1.$(letters 63).$(letters 63).$(letters 63)." ''; }
aliases=$(for n in $(seq 2 "$names"); do printf '%s,' "$(name_of "$n")"; done)
# run_crowd ALLOCATIONS ALIASES
run_crowd() {
  steppe job run -detach - <<HCL
job "crowd" {
  $(meta together=true)
  $(member named "$(serve named)" "$(meta "aliases=$2")")
  $(member many "$(serve many)" "count = $(($1 - 1))")
}
HCL
}
refused "one allocation too many is refused" "at most $allocs allocations can stay together" run_crowd $((allocs + 1)) one
refused "and one name" "more than $names names" run_crowd "$allocs" "${aliases}more"
refused "and a longer name" "$name_bytes bytes" run_crowd "$allocs" "$(name_of 1)a"

count_of() { query job/crowd/allocations "map(select(.ClientStatus == \"$1\")) | length"; }
expect "the most are accepted" run_crowd "$allocs" "${aliases%,}"
STEPPE_TEST_TRIES=1500 until_text "and run" "^$allocs\$" count_of running
expect_text "each name leads to its group" "^ *$((names - 1)) named\$" \
  steppe alloc exec -t=false "$(live_in crowd many ID | cut -d' ' -f1)" sh -c 'xargs -n 1 wget -qO- | uniq -c' <<<"${aliases//,/ }"

addresses=$(for id in $(live_in crowd many ID); do query "allocation/$id" .NetworkStatus.Address; done | xargs)
reach_all() { in_group crowd named "for address in $addresses; do timeout 5 wget -qO- \$address; done | uniq -c"; }
until_text "one reaches all others" "^ *$((allocs - 1)) many\$" reach_all

stop_agent_on s1 KILL
start_agent_on s1
until_text "also under a new agent" "^ *$((allocs - 1)) many\$" reach_all
must steppe job stop -detach crowd
STEPPE_TEST_TRIES=1500 until_text "they all stop" "^$allocs\$" count_of complete
end_test
