#!/usr/bin/env bash
# The jobs of a secure cluster of the previous release still work when they restart, are updated and move after an upgrade.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/members.sh
. /src/tests/integration/lib/previous_release.sh
need_previous_package
must dpkg-deb -x "$previous_package" previous
cli=$work/previous/usr/bin/steppe
steppe() { "$cli" "$@"; }

# The jobs are outside the namespace default, where keys need a grant. They have neither restarts nor reschedules.
export NOMAD_NAMESPACE=red SITE=berlin SITE_PASSWORD=sesame
names=(spool site level web)
inside() { in_group "$1" g "$2"; }

# write_job NAME VERSION [LINES-OF-THE-TASK] [LINES-OF-THE-GROUP] [CONFIG]
write_job() {
  job_file "$1" docker "$(container 'echo up >/tmp/index.html; exec httpd -f -p 80 -h /tmp')
    init = true
    ${5:-}" "env { VERSION = \"$2\" }
    ${3:-}" "update { min_healthy_time = \"1s\" }
    ${4:-}"
}
port_block() { printf 'network {\nport "p" {\nto = 80\nstatic = %s\n}\n}\n' "$1"; }
# deploy VERSION. The second one reads a further key.
deploy() {
  local name
  write_job spool "$1" '' '' "$(named_volume queue)"
  write_job site "$1" "$(template 'site={{ env "SITE" }}')"
  write_job level "$1" "$(template "{{ key \"app/level$1\" }}")"
  write_job web "$1" '' "$(port_block 0)" 'ports = ["p"]'
  for name in "${names[@]}"; do must steppe job run -detach -grant "$name.hcl"; done
}

fetch_page() {
  curl -sSf -m 3 "$(query "allocation/$(live_in "$1" g ID)" '.AllocatedResources.Shared.Ports[0] | "\(.HostIP):\(.Value)"')"
}
# works JOB VERSION HOST: a process that has not been seen before does the job's work there.
works() {
  [ "$(live_in "$1" g NodeName)" = "$3" ] && inside "$1" "[ \$VERSION = $2 ] && [ ! -e /dev/shm/seen ]" || return
  case $1 in
    spool) inside spool 'touch /data/item && rm /data/item' ;;
    site) inside site 'grep -x site= /local/out' ;;
    level) inside level "grep -x debug$2 /local/out" ;;
    *) fetch_page "$1" | grep -x up ;;
  esac && inside "$1" 'touch /dev/shm/seen'
}
# all_work WHEN VERSION HOST
all_work() {
  local name
  for name in "${names[@]}"; do await works "$name" "$2" "$3"; done
  ok "${names[*]} work $1"
}
restart_all() {
  local name
  for name in "${names[@]}"; do must steppe alloc restart "$(live_in "$name" g ID)"; done
}
health() { query 'conditions?pending=true&namespace=*' '.Conditions[] | "\(.Kind) \(.JobID): \(.Cause) \(.NextStep)"'; }

program["s1"]=$cli program["c1"]=$cli
form_cluster s1 c1
close_node s1
must steppe namespace apply red
put_key app/level1 debug1
put_key app/level2 debug2
deploy 1
must steppe job grant -wide level
all_work "before the upgrade" 1 c1

# The node sees the queue with a file in it, and the worker then empties it.
must inside spool 'touch /data/mail'
restart_all
all_work "after a restart before the upgrade" 1 c1
must inside spool 'rm /data/mail'

write_job secretive 1 "$(template 'word={{ env "SITE_PASSWORD" }}')"
write_job stopped 1 '' '' "$(named_volume kept)"
for name in secretive stopped; do
  must steppe job run -detach "$name.hcl"
  await inside "$name" 'mkdir -p /data; echo row >/data/rows; sync'
done
must steppe job stop -detach stopped

cli=$bin/steppe
for host in s1 c1; do
  stop_agent_on $host
  program[$host]=$cli
  start_agent_on $host
  await answers $host
done

until_text "health names a withheld variable before the task restarts" 'variable-withheld secretive: .* SITE_PASSWORD .*env.allowlist' health
until_text "the node exposes no more than it did" 'variable-withheld site: .* SITE ' health
expect_text "the cluster keeps its settings" 'kept-pulls +5GiB' steppe cluster settings

restart_all
all_work "after a restart" 1 c1
must steppe alloc restart "$(live_in secretive g ID)"
until_text "a credential is not passed" '^word=$' inside secretive 'cat /local/out'

power_off c1
power_on c1
all_work "after a power cut" 1 c1

deploy 2
all_work "after an update" 2 c1

open_node s1
expect "a stopped job does not block a drain with data" timeout 120 "$cli" node drain -enable -yes -move-data "$(node_id c1)"
all_work "after a move" 2 s1
must steppe job run -detach stopped.hcl
until_text "the stopped job finds its data" '^row$' inside stopped 'cat /data/rows'
end_test
