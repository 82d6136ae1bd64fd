#!/usr/bin/env bash
# (long) By the manual's commands, a job's volume is copied, and the job fails over when its host has died.
. "$(dirname "$0")/../lib/site.sh"
use_cgroups
. /src/tests/integration/lib/manual.sh
server_settings=$short_heartbeats form_cluster s1 c1 c2
close_node s1
close_node c1
must steppe volume create - <<<$'type = "host"\nname = "journal"\n'"node_id = \"$(node_id c2)\""
block volumes 'job "journal"' >journal.nomad.hcl
must steppe job run -detach journal.nomad.hcl
await in_task journal 'test -s /data/journal'
open_node c1

await steppe job home copy journal
example standby 'job home copy' ''
power_off c2
example standby 'job home failover' ''
await runs_on journal c1
expect "the journal has its first line" in_task journal 'test "$(wc -l </data/journal)" -ge 1'

{ head -n 1 journal.nomad.hcl; block standby 'steppe_failover' | sed -n '/^meta {/,/^}/p'; tail -n +2 journal.nomad.hcl; } >auto.nomad.hcl
must grep -q steppe_failover auto.nomad.hcl
expect "the settings of automatic failover are accepted" steppe job validate auto.nomad.hcl
end_test
