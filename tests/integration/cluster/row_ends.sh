#!/usr/bin/env bash
# (long) After a cluster's jobs, nodes, members and namespaces are removed, only what belongs to the cluster is stored.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/members.sh
. /src/tests/integration/lib/stored_objects.sh
form_cluster s1 c1

# tables: prints "TITLE ROWS" for each kind of row in a new snapshot.
tables() {
  rm -f now.snapshot
  must steppe operator snapshot save now.snapshot
  steppe operator snapshot inspect now.snapshot | awk '/^Type/ {listed = 1} listed && $2 ~ /^[0-9]+$/ {print $1, $2}' | sort
}
in_team() { NOMAD_NAMESPACE=team "$@"; }
has_home() { [ "$(query "node/$(node_id c1)/homes" "any(.Homes[]?; .JobID == \"$1\")")" = true ]; }
nothing_runs() { [ "$(query 'allocations?namespace=*' 'all(.ClientStatus | IN("complete", "failed"))')" = true ]; }

store_objects team
must steppe cluster address add cluster.example.org:443
must steppe job restart -rolling -detach team
on c1 sh -c 'mkdir -p /srv/disk /srv/mounted; mount --bind /srv/disk /srv/mounted'
for job in deleted kept stopped; do keeper $job "volumes = [\"/srv/$job:/data\"]" "$(pinned_to c1)"; done
keeper unmounted 'volumes = ["/srv/mounted/db:/data"]' "$(pinned_to c1)"
in_team must steppe job run -detach - <<HCL
job "report" {
  type = "batch"
  group "g" {
    $(pinned_to c1)
    restart { attempts = 0 }
    reschedule { attempts = 0 }
    task "t" {
      driver = "docker"
      resources { memory = 64 }
      config {
        image = "busybox:1"
        args  = ["sh", "-c", "echo the salaries >&2; exit 1"]
        $(named_volume figures)
      }
    }
  }
}
HCL
for job in deleted kept stopped unmounted; do await runs_on $job c1; done
until_text "a failure is stored" '^TaskFailure 1' tables
until_text "a team finds its logs" 'the salaries' in_team steppe log search salaries

# A job's routes end with it, and the ingress's variable with the ingress.
must steppe ingress enable -detach -image busybox:1
expect "the ingress's own job draws no warning" not grep shutdown_delay must.out
keeper routed '' 'service { tags = ["steppe.https=routed.internal"] }'
until_text "a route is stored" 'routed.internal' steppe ingress status
must steppe job stop -detach -purge routed
must steppe job stop -detach -purge -namespace steppe ingress

# Homes. An agent that starts looks at its directories at once.
must steppe job stop -detach -purge deleted kept unmounted team
must steppe job stop -detach stopped
await nothing_runs
stop_agent_on c1
must on c1 sh -c 'rm -r /srv/deleted /srv/stopped; umount /srv/mounted'
start_agent_on c1
await not has_home deleted
ok "a home ends when its job and its directory are gone"
expect "it stays while its directory exists" has_home kept
expect "or may be on a disk that is not mounted" has_home unmounted
expect "or its job is only stopped" has_home stopped
must steppe job stop -detach -purge stopped
await not has_home stopped

# The namespace.
expect_text "variables keep a namespace" 'has variables .*\(app/db\)' steppe namespace delete team
in_team must steppe var purge app/db
expect_text "so does a batch job's volume on a node" 'named volume figures on node c1' steppe namespace delete team
read -ra advised < <(grep -o '`[^`]*`' "$work/out" | tr -d '`')
expect "the advice removes it" "${advised[@]}"
expect "then the namespace is deleted" steppe namespace delete team

for node in s1 c1; do steppe container volume remove -namespace steppe -node $node ingress >/dev/null 2>&1; done
await steppe namespace delete steppe

must steppe namespace apply team
for kind in jobs allocations evaluations deployments; do
  expect_text "a new one of that name has no $kind" '^0$' query "$kind?namespace=team" length
done
expect_text "its empty list of services is JSON" '^\[\]$' in_team steppe service list -json
expect_text "a list of named volumes says which node was asked" 'on node s1' steppe container volume list -node s1
in_team steppe log search salaries >found 2>&1
expect "and no logs" not grep 'the salaries' found
must steppe namespace delete team

# The node and its member. A controller or job belongs to the machine's name. machines/power.sh has a wake target's end.
must steppe job run -detach /src/docs/examples/socket.nomad.hcl
must steppe machine power set c1 -job socket -meta host=socket
must steppe job stop -detach -purge socket
must steppe volume delete -type host "$(query 'volumes?type=host' '.[0].ID')"
power_off c1
must steppe cluster member remove -yes c1

# Kept pulls would outlast their jobs by a day.
must steppe cluster settings kept-pulls=off

# An administrator has made the first of these, and the cluster itself the second.
owned='ACL.*|QuotaSpec|NodePool|JoinToken|Key|Session|Intention|Notification.*|SnapshotSchedule.*|Netboot.*|Channel|MachineProfile.*|PowerControl'
own='Cluster.*|RootKey|SchedulerConfig|KeyMetadata|MemberMetadata|Condition|Index|Checksum|Total'
rest() { steppe system gc && tables | grep -Ev "^($owned|$own) " | xargs; }
# These are the settings of Connect names and content, and the server's own node
# with its introduction, holder and certificate.
until_text "nothing of a job, a node or a namespace is left" '^ConnectName 1 ContentMetadata 2 Node 1 NodeMetadata 3$' rest
end_test
