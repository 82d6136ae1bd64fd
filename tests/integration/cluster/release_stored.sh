#!/usr/bin/env bash
# (long) All that a cluster of the previous release has stored opens after an upgrade, which a power cut interrupts.
. "$(dirname "$0")/../lib/restic.sh"
. /src/tests/integration/lib/members.sh
. /src/tests/integration/lib/previous_release.sh
need_previous_package
must dpkg-deb -x "$previous_package" previous
for host in s1 c1 c2; do program[$host]=$work/previous/usr/bin/steppe; done
steppe() { "${program[s1]}" "$@"; }

# The oldest package has no copies, backups or projects, and only the newest has two editions of those.
case $previous_commit in
  bc8899df) projects=() ;;
  d5656ca0) projects=(first) ;;
  *) projects=(first second) ;;
esac

setting() { query cluster/settings ".Settings[] | select(.Name == \"$1\").Value"; }
running() { query 'allocations?namespace=*' '[.[] | select(.ClientStatus == "running") | .ID, .TaskStates[].StartedAt] | sort[]'; }
files() { in_group "$1" app 'cat /data/rows /etc/app/written /etc/app/shipped' | xargs; }

server_settings=$short_heartbeats form_cluster s1 c1 c2
close_node s1
close_node c2
keeper notes "$(named_volume notes)" "$patient"
await in_task notes 'echo old >/data/note; sync -f /data'
must steppe var put app/db password=sesame

for project in "${projects[@]}"; do
  mkdir -p "$project/conf"
  echo shipped >"$project/conf/shipped"
  cat >"$project/compose.yaml" <<'YAML'
x-steppe: {standby_pause: 30s}
services:
  app: {image: busybox:1, command: sleep 9999, stop_signal: SIGKILL, volumes: [rows:/data, ./conf:/etc/app]}
volumes: {rows: {}}
YAML
  edition=()
  [ "$project${#projects[@]}" != first2 ] || edition=(-edition 1)
  must steppe compose up "${edition[@]}" -f "$project/compose.yaml"
  await in_group "$project" app 'echo row >/data/rows; echo written >/etc/app/written; sync -f /data'
done

open_node c2
if [ ${#projects[@]} != 0 ]; then
  mkdir target
  set_up_backups -detach "$work/target"
  for job in notes "${projects[@]}"; do await steppe backup run "$job"; done
  await steppe job home copy notes
fi
before=$(running)

# The server loses its power as soon as it has begun to lead.
stop_agent_on s1
program[s1]=$bin/steppe
start_agent_on s1
await_interval=0.02 await api status/leader -f
power_off s1
power_on s1
for host in c1 c2; do
  await answers $host
  stop_agent_on $host
  program[$host]=$bin/steppe
  start_agent_on $host
  await answers $host
done

expect_text "the cluster has the previous release's version, unasked" '^6$' query cluster/settings .ClusterVersion
for name in wait-for-homes standby-copies pin-images private-ports; do expect_text "$name is on" '^on$' setting $name; done
[ ${#projects[@]} = 2 ] || expect_text "catch-up stays off" '^off$' setting catch-up
[ ${#projects[@]} != 0 ] || expect_text "and kept-pulls" '^off$' setting kept-pulls
expect "no task has restarted" test "$(running)" = "$before"
expect_text "a secret opens" '^sesame$' steppe var get -item password app/db
expect_text "a volume has its file" '^old$' in_task notes 'cat /data/note'

for project in "${projects[@]}"; do
  expect "the project $project is deployed again, without a terminal" steppe compose up -f "$project/compose.yaml" </dev/null
  until_text "with its volume, and what it wrote to a bind" '^row written shipped$' files "$project"
done

if [ ${#projects[@]} = 0 ]; then
  must steppe alloc restart "$(live notes ID)" # That release's tasks cannot be paused.
  await steppe job home copy notes
else
  expect_text "backups have trial restores" 'Trial Restores += every 24h' steppe backup status
fi

power_off c1
await node_is c1 down
expect "the copy takes over" steppe job home failover -yes notes
until_text "with its file" '^old$' in_task notes 'cat /data/note'
for project in "${projects[@]}"; do
  expect "the old backup of $project is restored" steppe backup restore -overwrite "$project"
  if [ "$project" = first ]; then
    until_text "it is from before the tree of binds, so the project waits" 'data-missing: .*first.files' conditions_of first
    must steppe job home accept first
  fi
  until_text "with its rows" '^row$' in_group "$project" app 'cat /data/rows'
done
end_test
