#!/usr/bin/env bash
# (long) By the manual's commands, a database runs, moves to another host, and outlasts the restore of its cluster.
images="busybox postgres"
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/manual.sh
form_cluster s1 c1
close_node s1
block volumes 'job "journal"' >journal.nomad.hcl
example volumes 'journal.nomad.hcl' ''
must steppe job run -detach - <<'HCL'
job "named" {
  task "sleep" {
    driver = "docker"
    config {
      image = "busybox:1"
      init  = true
      args  = ["sleep", "9999"]
      mount {
        source = "files"
        target = "/files"
      }
    }
  }
}
HCL
example getting-started 'notes.nomad.hcl' 'INSERT 0 1'
notes() { curl -fsS -m 5 "http://$(query 'service/notes?provider=all' '.[0] | "\(.Address):\(.Port)"')/"; }
until_text "the page has the row" hello notes
example networking 'notes-db' ''

expect "the volume's file is accepted" steppe volume create <(block volumes '# data.hcl' | sed s/10GiB/16MiB/)
example reference-backups 'export data' '' pi-3 c1
join_hosts c2
example reference-moves 'volume move' '' pi-1 c1 pi-3 c2
example volumes 'volume move' ''
example volumes '-move-data' '' NODE "$(node_id c1)"
expect_text "a node is found by its name" '^Name += s1' steppe node status s1
host=c1 example nodes 'cluster leave' ''
await runs_on notes c2 c2
until_text "the row has moved with the database" hello notes

example reference-backups 'snapshot save' 'State file written'
example reference-backups 'notes.tar' ''
example reference-backups '/mnt/backups' '' /mnt/backups /srv
example reference-backups 'snapshot restore' 'Snapshot Restored'
example reference-backups 'node orphans' '' NODE "$(node_id c2)"
example reference-backups 'node rejoin' ''
example backups 'admin-token' ''
host=c1 example reference-backups '-drill' 'notes +service'

power_off s1
add_host s2
host=s2 example reference-backups 'KEY -old-cluster-is-gone' steppe1-server
talk_to s2
await answers c2
until_text "the restored cluster has the row" hello notes

must steppe cluster member remove -yes s1
expect_text "the lost server's node goes with its member" '^null$' node_id s1
power_off c2
host=s2 example reference-backups 'import notes' '' OLD c2 \
  VOLUME_ID "$(query "volumes?type=host&node_id=$(node_id c2)" '.[] | select(.Name == "notes").ID')"
await runs_on notes s2 s2
until_text "the row outlasts the loss of its host" hello notes
host=s2 example reference-members 'leave -force' ''
end_test
