#!/usr/bin/env bash
# The report of the benchmarks fails for a regression, and only prints a goal that is not yet reached.
. "$(dirname "$0")/../lib/agent.sh"
. /src/bench/report/goal.sh
printf 'p\tsize\tours <= 35\np\trate\tratio >= 2\n' >"$work/open.tsv"

# verdict NAME OURS RATIO MET
verdict() {
  : >"$work/goals.json"
  STEPPE_BENCH_GOALS=$work/goals.json goal p "$1" "$2" '' '' "$3" asked "$4" >/dev/null
  python3 /src/bench/report/verdict.py "$work/goals.json" "$work/open.tsv"
}
expect "a met goal passes" verdict other '1 s' 1 true
refused "a missed one fails" REGRESSED verdict other '1 s' 1 false
expect "unless it is open" verdict size '33.5 MiB' 99 false
expect_text "which is printed" 'rate.*not yet' verdict rate 1/s 2.4 false
refused "an open one fails above its bound" REGRESSED verdict size '35.1 MiB' '' false
refused "or below it" REGRESSED verdict rate 9/s 1.9 false
refused "or without a figure" REGRESSED verdict rate 9/s '' false
refused "a failed measurement is named" 'NOT MEASURED' verdict size ' MiB' '' false
expect "the real list is readable" python3 /src/bench/report/verdict.py /dev/null

# at_most_half OURS PEER
at_most_half() { holds "$(ratio "$1" "$2")" '<=' 0.5; }
expect_text "a ratio within its goal holds" '^true$' at_most_half 1.5 4
expect_text "one beyond it does not" '^false$' at_most_half 3 4
expect_text "nor one without our figure" '^false$' at_most_half '' 4
expect_text "or without the peer's" '^false$' at_most_half 1.5 ''
expect_text "or with a peer that measured 0" '^false$' at_most_half 1.5 0
for figure in '' +inf nan null; do
  expect_text "\"$figure\" meets no goal" '^false$' holds "$figure" '<=' 1
done
expect_text "a median is by value" '^9.5$' median 10 2 9.5
expect "and needs each round" test -z "$(median 1 '' 3)"
expect_text "KiB become MiB" '^1.5$' in_mib 1536 1
expect "but no reading becomes no figure" test -z "$(in_mib '' 1)"

exits "a part that runs alone fails for a missed goal" 1 judged p echo 'goal|n|1||0|false'
export STEPPE_BENCH_GOALS=$work/goals.json
expect "in the report it leaves that to the verdict" judged p echo 'goal|n|1||0|false'
exits "but still fails if it breaks" 1 judged p false
end_test
