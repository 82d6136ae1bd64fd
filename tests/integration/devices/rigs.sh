#!/usr/bin/env bash
# Two unlike rigs run the manual's job on all their cards, go on without a hot one, and show their numbers.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/rig.sh
server_settings=$short_heartbeats
client_settings='edge_ping_interval = "2s"'
form_cluster s1

join_rig() {
  agent_settings=$(devices_plugin $'interval = "500ms"\nrecover_after = "1s"') add_host "$1"
  enroll "$1" join "$(steppe cluster token create -edge -node-pool rigs)"
  await node_is "$1" ready
  must steppe var put "nomad/nodes/$1/rig" "wallet=of-$1"
}
cp -a "$rig" second
nvidia_card 1 "RTX 3080" 10240
nvidia_card 2 "RTX 3060" 12288
amd_card 3
join_rig c1
rig=$work/second
for bus in 1 2 3 4; do amd_card $bus; done
join_rig c2

# The stand-in miner finds 30 million hashes a second on each card that it can open.
miner='cards=$(ls /dev/dri/render* /dev/nvidia[0-9] 2>/dev/null | wc -l); echo "cards=$cards"; trap exit TERM
while :; do echo "hashes_per_second $((cards * 30000000))$(cat /local/unit 2>/dev/null)" >/secrets/metrics.prom; sleep 1; done'
CONFIG=$(container "$miner") awk '/^job / { print $0 "\nnode_pool = \"rigs\""; next }
  /^ *config \{/ { print "config {\n" ENVIRON["CONFIG"] "\n}"; next } 1' \
  /src/docs/examples/rig.nomad.hcl >rig.hcl
sed 's/steppe_all_devices = "gpu"/steppe_all_devices = "true"/' rig.hcl >wrong.hcl
expect_text "a wrong name is refused" 'names "true", so its resources need' steppe job run -detach wrong.hcl
must steppe job run -detach rig.hcl
await runs_on rig c1 c2
first=$(live rig ID)

starts_on() { on "$1" sh -c 'cat /var/lib/steppe/alloc/*/alloc/logs/mine.stdout.0' | xargs; }
alloc_on() { query job/rig/allocations "map(select(.NodeName == \"$1\"))[0].ID"; }
cards_on() { steppe alloc logs "$(alloc_on "$1")" | xargs; }
heat() { echo "${2}000" >"$(hwmon "$1")/temp1_input"; }
scrape() { api "nodes/metrics?node_pool=rigs&${1:-max_age=5s}"; }
until_text "one rig uses its three cards of two makers" '^cards=3$' cards_on c1
until_text "the other its four" '^cards=4$' cards_on c2

cut_link c2
heat 2 95
until_text "without a link, it goes on without a hot card" '^cards=4 cards=3$' starts_on c2
restore_link c2
await node_is c2 ready
until_text "its hash rate is scraped through the servers" '^task_hashes_per_second\{.*host="c2"\} 90000000$' scrape
expect_text "with each card's readings" '^steppe_client_gpu_temperature_celsius\{.*host="c2",gpu="0000:02:00.0".* 95$' scrape
expect_text "an event names the card" 'GPU 0000:02:00.0 is unhealthy.*going on without it' events_of rig
expect "the page shows both rigs" env STEPPE_ADDR="$NOMAD_ADDR" node /src/agent/ui/tests/rigs.js

stop_agent_on c2 KILL
heat 2 60
start_agent_on c2
until_text "a new agent takes the cool card back" '^cards=4 cards=3 cards=4$' starts_on c2
amd_card 5
until_text "and a new card" ' cards=5$' starts_on c2
on c2 sync
power_off c2
await node_is c2 disconnected
expect_text "a rig that is away is not up" '^steppe_node_up\{.*host="c2"\} 0$' scrape
amd_card 6
power_on c2
until_text "a card that was added while it was off is used too" ' cards=6$' starts_on c2
until_text "each rig has kept its allocation" "^$first$" live rig ID
expect_text "the other rig was never restarted" '^cards=3$' cards_on c1

age() { scrape max_age=1h | awk '/^steppe_node_readings_age_seconds.*"c1"/ { print $2 }'; }
until_text "scrapes within max_age do not ask the device again" '^([6-9]|[1-9][0-9]+)$' age
expect_text "a wrong max_age is refused" 'max_age must be' scrape max_age=1s

week() { query "client/stats/week?node_id=$(node_id c1)&hours=1" '[.Series[] | "\(.Kind):\(.Name)=\(.Values | max)"] | join(" ")'; }
until_text "the week has cards and numbers" 'celsius:0000:03:00.0=58 .*published:hashes_per_second=9' week
expect_text "and a task's use" '^cpu memory published$' query "client/allocation/$(alloc_on c1)/stats/week" '[.Series[].Kind] | join(" ")'
reader=$(token_with nodes 'node { policy = "read" }')
NOMAD_TOKEN=$reader expect_text "a reader of nodes sees no job's numbers" '^0 0$' \
  eval 'echo "$(scrape | grep -c task_) $(api "client/stats/week?node_id=$(node_id c1)" | grep -c published)"'
NOMAD_TOKEN='' expect_text "and nobody else anything" 'Permission denied' scrape

must steppe alloc exec -i=false -t=false "$(alloc_on c1)" sh -c 'echo MH/s >/local/unit'
until_text "a mistake in the file is named" 'metrics.prom: line 1: expected a number' \
  query 'nodes/readings?max_age=5s' '.[].Readings.Tasks[]?.NumbersError'
must steppe job stop -detach rig
await runs_on rig
stop_agent_on c1
power_off c1
power_on c1
until_text "the week outlasts a reboot" 'published:hashes_per_second=9' week
end_test
