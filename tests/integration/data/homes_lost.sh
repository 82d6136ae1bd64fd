#!/usr/bin/env bash
# The jobs of a removed node wait for a restore or the owner's word, and no backup runs on a volume that replaces a lost one.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/advice.sh
server_settings=$short_heartbeats
form_cluster s1 c1
create_volume() { must steppe volume create - <<<$'type = "host"\nname = "notes"\nnode_id = "'"$(node_id "$1")"'"'; }
# on_volume JOB TYPE READ_ONLY SCRIPT
on_volume() {
  must steppe job run -detach - <<HCL
job "$1" {
  type = "$2"
  group "g" {
    volume "v" {
      type      = "host"
      source    = "notes"
      read_only = $3
    }
    task "t" {
      driver = "docker"
      resources { memory = 64 }
      volume_mount {
        volume      = "v"
        destination = "/data"
      }
      config {
        image = "busybox:1"
        init  = true
        args  = ["sh", "-c", "$4"]
      }
    }
  }
}
HCL
}
states_of() { query "job/$1/allocations" 'map(.ClientStatus) | join(" ")'; }

close_node s1
create_volume c1
old=$(query 'volumes?type=host' '.[0].ID')
on_volume notes service false 'echo start >>/data/rows; sleep 9999'
for job in wiki blog zine purged; do keeper $job "$(named_volume $job)"; done
for job in notes wiki blog zine purged; do until_text "$job has written" '^start$' rows_of $job; done
must steppe job stop -purge -detach purged
keeper slow "$(named_volume slow)" 'update { min_healthy_time = "4m" }'
until_text "a job runs" '^start$' rows_of slow
expect "though its deployment fails" steppe deployment fail -detach "$(query job/slow/deployment .ID)"
expect "the UI's drain dialog names what will wait" \
  env STEPPE_ADDR="$NOMAD_ADDR" node /src/agent/ui/tests/drain_warnings.js "$(node_id c1)" 'wiki.g[0] stops, and waits for this node'
open_node s1

power_off c1
await node_is c1 down
on_volume backup batch true 'grep precious /data/rows'
must steppe job stop -detach blog
must steppe cluster member remove -yes c1
expect_text "a removal names the jobs that exist" '^blog notes slow wiki zine$' xargs < <(grep -oP 'delete-data:default/\K\w+' must.out)
until_text "each has a condition" 'data-lost: .* named volume wiki: node c1 was removed' conditions_of wiki
until_text "also a stopped one" 'data-lost: ' conditions_of blog
until_text "the row of a purged job ends" '^0$' query job/purged/homes '.Homes | length'

must steppe volume delete -type host -force "$old"
create_volume s1
until_text "the backup waits for the restore" 'waits-for-home: .*job notes has lost the data' conditions_of backup
expect "the new volume is not given to its job" runs_on notes
expect_text "nor to the backup" '^$' states_of backup
expect "a named volume's job does not start empty" runs_on wiki

echo precious >rows
tar cf notes.tar rows
must steppe volume import notes notes.tar
until_text "an import is a restore" '^precious start$' rows_of notes
until_text "after which the backup runs" '^complete$' states_of backup
until_text "and the condition ends" '^$' conditions_of notes
must steppe volume import -node s1 -kind named zine notes.tar
until_text "also into a named volume" '^precious start$' rows_of zine
must steppe volume import -node s1 -kind named slow notes.tar
until_text "and after a failed deployment" '^precious start$' rows_of slow

ends_when pasted data-lost 'job wiki' 'job home accept'
until_text "the job whose loss is accepted starts empty" '^start$' rows_of wiki
expect_text "without another condition" '^$' conditions_of wiki

must steppe job home release blog c1
must steppe job start -detach blog
until_text "a release lets a job start" '^start$' rows_of blog
until_text "but its loss stays until it is accepted" 'data-lost: .* has started on node s1 without the files' conditions_of blog
ends_when pasted data-lost 'job blog' 'job home accept'
end_test
