#!/usr/bin/env bash
# (long) A rig keeps its hours without servers: across power cuts, steps of its clock and daylight saving time.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/rig.sh
server_settings=$short_heartbeats
client_settings='edge_ping_interval = "2s"'
form_cluster s1
amd_card 1
amd_card 2
agent_settings=$(devices_plugin) add_host c1
enroll c1 join "$(steppe cluster token create -edge -node-pool rigs)"
await node_is c1 ready
must steppe var put nomad/nodes/c1/rig wallet=w1

must clang-19 -shared -fPIC "-DSHIFT_LINK=\"$work/shift\"" -o clock.so /src/tests/integration/programs/shifted_clock.c
set_clock() { ln -sfn -- $(($(date -ud "$1" +%s) - EPOCHSECONDS)) shift; }
reboot_offline() {
  power_off c1
  set_clock "$1"
  boot_host c1
  cut_link c1
  LD_PRELOAD=$work/clock.so start_agent_on c1
}
mines() { on c1 pgrep -fx 'sleep 9999'; }
starts() { xargs <mined/starts; }
# The agent reads its clock every five seconds.
stays() { sleep 7; "$@"; }
listed() { query services '[.[].Services[].ServiceName] | sort | join(" ")'; }

# The hours are those of next year, so the task begins paused.
year=$(($(date +%Y) + 1))
autumn=$year-10-$((31 - $(date -d "$year-10-31" +%w)))
mkdir -m 777 mined
# shellcheck disable=SC2016 # the task expands these
miner='echo "$WALLET:$(ls /dev/dri/render* | wc -l)" >>/out/starts; echo hashes 5 >/secrets/metrics.prom
trap exit TERM; sleep 9999 & wait'
cat >task.hcl <<HCL
config {
  $(container "$miner")
  volumes = ["$work/mined:/out"]
}
schedule {
  cron {
    start    = "0 22 * 10 * $year"
    end      = "30 2"
    timezone = "Europe/Berlin"
  }
}
service {
  name     = "miner"
  provider = "nomad"
}
HCL
sed -e '/^ *config {/{r task.hcl' -e 'd}' -e 's/min_healthy_time = "2m"/min_healthy_time = "1s"/' \
  -e 's/^job .*/&\nnode_pool = "rigs"/' \
  -e 's/^ *restart {.*/&\nservice {\nname = "rig"\nprovider = "nomad"\n}/' /src/docs/examples/rig.nomad.hcl >rig.hcl
expect_text "a wrong end is refused" 'end = "2:30": expected a minute' steppe job run - < <(sed 's/"30 2"/"2:30"/' rig.hcl)
expect "job run does not wait for the hours" timeout 60 "$bin/steppe" job run rig.hcl
until_text "the job's status shows the pause" ' run +paused ' steppe job status rig
id=$(alloc_of rig)
expect_text "the allocation's says until when" "until $year-10-01 22:00 Europe/Berlin" steppe alloc status "$id"
expect "the UI shows it" env "STEPPE_ADDR=$NOMAD_ADDR" node /src/agent/ui/tests/edge.js jobs/rig "task paused"
expect "the task has not run" stays test ! -e mined/starts
expect_text "it is not in the catalogue" '^$' listed
must on c1 sync -f /var/lib

reboot_offline "$autumn 00:00 UTC - 241 minutes"
expect "offline after a power cut, it waits for its start" stays test ! -e mined/starts
set_clock "$autumn 00:00 UTC - 240 minutes - 3 seconds"
until_text "it starts at 22:00, with its wallet and cards" '^w1:2$' starts
reboot_offline "$autumn 00:00 UTC"
until_text "it starts after a power cut within its hours" '^w1:2 w1:2$' starts
await mines
set_clock "$autumn 00:29:57 UTC"
await not mines
ok "it stops at 02:30 summer time"
set_clock "$autumn 01:10 UTC"
expect "and stays paused at 02:10 winter time" stays not mines
set_clock "$autumn 20:30 UTC"
expect "the next start is an hour later in UTC" stays not mines
set_clock "$autumn 21:00 UTC"
await mines
set_clock now
await not mines
ok "a step of the clock back out of the hours stops it"

restore_link c1
await node_is c1 ready
await steppe alloc pause -state=run "$id"
until_text "an operator lets it run" '^miner rig$' listed
until_text "the version gets its verdict" '^true$' query "allocation/$id" .DeploymentStatus.Healthy
until_text "it publishes its numbers" 'hashes\{' api 'nodes/metrics?max_age=5s'
must steppe operator snapshot save running.snap
must steppe alloc pause "$id" mine
until_text "a pause takes it out of the catalogue" '^$' listed
until_text "and withdraws its numbers" '^0$' eval "api 'nodes/metrics?max_age=5s' | grep -c 'hashes{'"
expect_text "it is no alarm" '^$' stays eval 'conditions_of rig | xargs'
expect_text "and no restart" '^0$' query "allocation/$id" .TaskStates.mine.Restarts
expect "a restart of the job passes it over" steppe job restart -yes rig
must steppe operator snapshot restore running.snap
until_text "restored servers learn that it has left the catalogue" '^$' listed

must steppe alloc pause -state=run "$id"
reboot_offline now
await mines
restore_link c1
until_text "an override outlasts a power cut" force_run steppe alloc pause -status "$id"
must steppe alloc pause -state=scheduled "$id"
await not mines
expect_text "the allocation is still the first" "^$id$" alloc_of rig
must steppe job stop rig
until_text "a paused task can be stopped" '^complete$' query "allocation/$id" .ClientStatus

add_host c2
enroll c2 join "$(steppe cluster token create)"
await node_is c2 ready
must steppe node eligibility -disable s1
cat >night.hcl <<HCL
job "night" {
  group "g" {
    count = 3
    task "t" {
      driver = "docker"
      $(cat task.hcl)
    }
  }
}
HCL
must steppe job run night.hcl
must steppe node eligibility -enable s1
expect "a drain moves instances that have never run" timeout 120 "$bin/steppe" node drain -enable -yes c2
end_test
