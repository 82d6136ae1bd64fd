#!/usr/bin/env bash
# Sticky disks outlast the collection of their node.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
server_settings="$short_heartbeats"$'\nnode_gc_threshold = "2s"\neval_gc_threshold = "2s"\njob_gc_interval = "2s"'
form_cluster s1 c1
on_disk() { keeper "$1" 'volumes = ["local/d:/data"]' 'ephemeral_disk { sticky = true }'; }

close_node s1
on_disk service
job_type=system on_disk sensor
job_type=system on_disk purged
for job in service sensor purged; do until_text "$job has written" '^start$' rows_of $job; done
purged=$(live purged ID)

cut_link c1
collected() { steppe system gc && node_id c1; }
until_text "the node is collected" '^null$' collected
until_text "with its allocations" '^0$' query job/sensor/allocations length
must steppe job stop -purge -detach purged
restore_link c1
until_text "a system job gets its disk back" '^start end start$' rows_of sensor
until_text "and so does a service" '^start end start$' rows_of service
expect "the disk of a purged job is deleted" await on c1 test ! -e "/var/lib/steppe/alloc/$purged"
end_test
