# Runs the projects of this folder on host s1, under Docker or Steppe, and compares what they observe with a record.
#
# A project is a function project_NAME, which runs in a folder of that name. If there is a function rebooted_NAME, that runs
# after a power cut. The script defines `compose`, `up` and `power_cycle`, and names its records in $records: the last with a key counts.
# shellcheck disable=SC2154 # the script sets records, and lib/site.sh work
for subject in life_cycle files networks commands; do
  # shellcheck disable=SC1090 # each is checked alone
  . "/src/tests/integration/lib/compose_projects/$subject.sh"
done
projects_at_once=8

# services: writes compose.yaml from standard input. With *box a service idles, and with *web it answers with $TEXT.
services() {
  cat - /dev/fd/3 3<&0 >compose.yaml <<'YAML'
x-box: &box {image: "busybox:1", init: true, command: sleep 9999}
x-web: &web {<<: *box, command: "sh -c 'echo $${TEXT:-hello} >/tmp/index.html; exec httpd -f -p 80 -h /tmp'"}
services:
YAML
}
edit() { sed -i "$1" compose.yaml; }
# at SERVICE SCRIPT
at() { compose exec -T "$1" sh -c "$2"; }
fetch() { at "$1" "timeout 3 wget -qO- http://$2/ || echo unreachable"; }
crash() { at "$1" 'killall -KILL sleep'; }
outcome() { if "$@" >&2; then echo succeeds; else echo fails; fi; }
exit_status() { "$@" >&2; echo $?; }
# Long enough for a restart that must not come.
linger() { sleep 6; }

# see WHAT COMMAND...: repeats the command until it prints what is recorded. `tries=1 see` runs it once.
see() {
  local key="$project: $1" wanted seen
  wanted=$(awk -F'\t' -v key="$key" '$1 == key { value = $2 } END { print value }' "${records[@]}")
  [ -z "${recording:-}" ] || sleep 5

  local end=$((SECONDS + ${patience:-90}))
  while seen=$("${@:2}" | tr -s '\n\t' ' ' | sed 's/ $//'); [ "$seen" != "$wanted" ]; do
    [ -z "${recording:-}${tries:-}" ] && [ $SECONDS -lt $end ] || break
    sleep 0.5
  done
  printf '%s\t%s\n' "$key" "$seen" >>"$work/seen/$project"
  [ "$seen" = "$wanted" ] || patience=5
}

run_phase() {
  local project
  for project in "${projects[@]}"; do
    declare -F "$1_$project" >/dev/null || continue
    while [ "$(jobs -rp | wc -l)" -ge $projects_at_once ]; do sleep 0.2; done
    mkdir -p "$work/projects/$project"
    (
      cd "$work/projects/$project" || exit 1
      "$1_$project"
      declare -F "rebooted_$project" >/dev/null || compose down
    ) >>"$work/projects/$project.log" 2>&1 </dev/null &
  done
  wait
}

# run_projects [NAME...]
run_projects() {
  projects=("$@")
  [ $# != 0 ] || mapfile -t projects < <(compgen -A function project_ | sed 's/^project_//')
  mkdir "$work/seen"
  run_phase project
  on s1 sync -f /var/lib
  power_cycle
  run_phase rebooted
}

recorded_for() {
  awk -F'\t' -v start="$1: " 'index($1, start) == 1 { value[$1] = $2 } END { for (key in value) print key "\t" value[key] }' \
    "${records[@]}" | sort
}

compare_projects() {
  local project
  for project in "${projects[@]}"; do
    if [ -s "$work/seen/$project" ] && diff <(recorded_for "$project") <(sort "$work/seen/$project"); then
      ok "$project"
    else
      bad "$project observes something else (<: recorded, >: now)"
      uniq "$work/projects/$project.log" | tail -n 20
    fi
  done
}
