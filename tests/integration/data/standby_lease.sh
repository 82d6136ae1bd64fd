#!/usr/bin/env bash
# A job that fails over by itself never runs twice: after a partition, with a frozen agent, or after a reboot.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
use_cgroups
server_settings=$short_heartbeats form_cluster s1 c1 c2
close_node s1
close_node c2

# Each start of the task appends its own number to a file that all hosts share, for as long as it runs.
must steppe job run -detach - <<HCL
job "db" {
  meta {
    steppe_failover      = "8s"
    steppe_standby_pause = "30s"
  }
  group "g" {
    restart {
      attempts = 100
      delay    = "1s"
    }
    task "t" {
      driver = "docker"
      config {
        image   = "busybox:1"
        init    = true
        args    = ["sh", "-c", "echo \$NODE >>/data/rows; sync -f /data; start=\$NODE-\$RANDOM; while echo \$start >>/out/beats; do sleep 0.1; done"]
        volumes = ["$work:/out"]
        $(named_volume pg)
      }
      env { NODE = "\${node.unique.name}" }
    }
  }
}
HCL
beats_on() { tail -n 1 beats | grep -q "^$1-"; }
never_ran_twice() { [ -z "$(uniq beats | sort | uniq -d)" ]; }
task_runs_on() { on "$1" pgrep -f 'out/beat[s]'; }
await beats_on c1
open_node c2
await steppe job home copy db

cut_link c1
await beats_on c2
expect "a partition: the job has failed over, and never ran twice" never_ran_twice
expect "the old task is dead" not task_runs_on c1
await runs_on db c2
expect_text "the new one has the data" '^c1 .*c2$' rows_of db

restore_link c1
await node_is c1 ready
must steppe job home keep db c2
await steppe job home copy db

agent=$(agent_on c2)
kill -STOP "$agent"
await beats_on c1
expect "a frozen agent: the job has failed over, and never ran twice" never_ran_twice
expect "its executor has killed the old task" not task_runs_on c2
kill -CONT "$agent"
await node_is c2 ready
await runs_on db c1
expect_text "the copy has replaced the one that the owner had given up" '^c1 .*c2 .*c1$' rows_of db

power_off s1 c1
power_on c1
await agent_on c1
before=$(wc -l <beats)
sleep 5
expect "a reboot without servers: the job does not start" test "$(wc -l <beats)" = "$before"
power_on s1
until_text "it starts when they are back" '^[1-9]' sh -c "tail -n +$((before + 1)) beats | wc -l"
expect "and has never run twice" never_ran_twice

must steppe job home keep db c1
await steppe job home copy db
must in_task db 'echo last >/data/note'
copied=$(query job/db/standby '.Standbys[0].Moment.ID')
must steppe node drain -enable -yes "$(node_id c1)"
until_text "a drain: the stopped job is copied at once" '^true$' query job/db/standby ".Standbys[0].Moment.ID != \"$copied\""
until_text "so that nothing would be lost" 'would lose nothing' steppe job home list db
expect_text "which is a metric too" '^0$' query metrics '.Gauges[] | select(.Name | endswith("data.loss_seconds")) | .Value'
power_off c1
await runs_on db c2
expect_text "and fails over with its last write" '^last' in_task db 'cat /data/note'
end_test
