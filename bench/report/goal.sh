# Sourced by the parts of the report that are scripts.
# goal PART NAME OURS PEER FLOOR RATIO GOAL MET: one line of the report; MET is true or false. GOAL empty: information.
goal() {
  printf '%-44s %14s %22s %14s %8s %9s  %s\n' "$2" "$3" "$4" "$5" "$6" "$7" "$([ -z "$7" ] || { [ "$8" = true ] && echo met || echo MISSED; })"
  [ -n "${STEPPE_BENCH_GOALS:-}" ] || return 0
  jq -cn --arg part "$1" --arg name "$2" --arg ours "$3" --arg peer "$4" --arg floor "$5" --arg ratio "$6" --arg goal "$7" --argjson met "$8" \
    '{part: $part, name: $name, ours: $ours, peer: $peer, floor: $floor, ratio: $ratio, goal: $goal, met: $met}' >>"$STEPPE_BENCH_GOALS"
}
# part_passes MET: a missed goal fails a part that runs alone. In the report, verdict.py judges it.
part_passes() { [ "$1" = true ] || [ -n "${STEPPE_BENCH_GOALS:-}" ]; }
# A measurement that failed leaves an empty string or "inf", which awk would read as 0.
is_number() { [[ $1 =~ ^-?[0-9]+(\.[0-9]+)?$ ]]; }
# ratio A B: prints nothing unless both are numbers and B is above 0.
ratio() {
  is_number "$1" && is_number "$2" || return 0
  awk -v a="$1" -v b="$2" 'BEGIN {if (b > 0) printf "%.2f", a / b}'
}
# median NUMBER...: of an odd count. Prints nothing unless all are numbers.
median() {
  local number
  for number in "$@"; do is_number "$number" || return 0; done
  printf '%s\n' "$@" | sort -g | sed -n "$((($# + 1) / 2))p"
}
# in_mib KIB DECIMALS: prints nothing unless KIB is a number.
in_mib() { ! is_number "$1" || awk -v k="$1" -v format="%.${2}f" 'BEGIN {printf format, k / 1024}'; }
# holds A OP B: "true" or "false". It is false if A is not a number.
holds() {
  is_number "$1" || { echo false; return; }
  awk -v a="$1" -v b="$3" -v op="$2" 'BEGIN {print ((op == "<=" ? a + 0 <= b + 0 : a + 0 >= b + 0) ? "true" : "false")}'
}
# judged PART COMMAND...: passes the command's output on, with each "goal|NAME|OURS|PEER|GOAL|MET" as a line of the report.
judged() (
  set -o pipefail
  "${@:2}" | {
    missed=0
    while IFS= read -r line; do
      IFS='|' read -r kind name ours peer asked met <<<"$line"
      if [ "$kind" = goal ]; then goal "$1" "$name" "$ours" "$peer" "" "" "$asked" "$met"; else echo "$line"; fi
      [ "$kind" != goal ] || part_passes "$met" || missed=1
    done
    exit $missed
  }
)
