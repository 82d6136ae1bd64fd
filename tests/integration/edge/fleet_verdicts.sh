#!/usr/bin/env bash
# Each device of a fleet has its own version and verdict: a broken one stops no update, a bad version stops at its first
# sound device, and the owner releases in rings and holds a device.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/releases.sh
job_type=system
form_cluster s1
close_node s1
client_settings='edge = true
  edge_ping_interval = "2s"' join_hosts c1 c2 c3

# A build fails on a device while log/broken-DEVICE or log/broken-DEVICE-BUILD exists.
build() { publish "$1" "[ ! -e /log/broken-\$DEVICE ] && [ ! -e /log/broken-\$DEVICE-$1 ] || exit 3"; }
alloc_on() { query job/app/allocations "map(select(.NodeName == \"$1\" and .ClientStatus == \"running\"))[0].ID"; }
for name in one two three four; do build $name; done
publish bad 'exit 1'
must release one

touch log/broken-c1
must steppe alloc stop -detach "$(alloc_on c1)"
until_text "a device that fails is named, with the cause" 'c1 +online .* failing +task "t": Exit Code: 3' steppe job devices app
expect_text "the list of nodes shows it" 'c1 .*app v0 \(failing\)' steppe node status
until_text "so does its condition" 'task-failing: .*Device: c1' conditions_of app
expect_text "it stops no update" 'successfully, except on 1 of 3 devices' release two
until_text "the sound devices have the version" 'c2=1/current c3=1/current' devices
rm log/broken-c1
until_text "the repaired one follows by itself" 'c1=1/current' devices

release bad >bad.out 2>&1
expect_text "a bad version fails, and names its device" 'unhealthy allocations on c[123]: Version 2 failed.*rolling back' cat bad.out
until_text "the job is reverted" '^c1=3/current c2=3/current c3=3/current$' devices
expect_text "only one device has run it" '^1$' grep -c bad log/starts

expect_text "selectors set meta on many nodes" 'c2 +[0-9a-f]+ +now' steppe node meta apply -node 'c*' -datacenter dc1 ring=late
must steppe node meta apply -node c1 ring=early
until_text "the nodes have it" 'ring += early' steppe node meta read -node-id "$(node_id c1)"
expect_text "all devices are held" 'Version 3 is held on 3 devices' steppe job hold app
expect_text "a list of nodes is explained" '-node a -node b' steppe job hold -node c2,c3 app
must steppe job hold -node c3 app
expect_text "job run says that the version waits" 'held on version 3, so this version waits for `steppe job release app`' release three
expect_text "a new version waits" '^c1=3/current c2=3/current c3=3/current$' devices
expect_text "a mistyped ring is refused" 'no device of job "app" matches' not steppe job release -meta ring=erly app
expect_text "it is released to a ring" 'Version 4 is released to 1 device: c1' steppe job release -meta ring=early app
until_text "only that ring gets it" '^c1=4/current c2=3/current c3=3/current$' devices
await deployed
power_off s1
power_on s1
await steppe job devices app
expect_text "a release to all spares the held device" 'A hold keeps 1 device: c3' steppe job release app
until_text "the rules have outlasted a power cut" '^c1=4/current c2=4/current c3=3/current$' devices

for count in 1 2 3 4 5 6 7; do job_of three | sed "s/memory = 64/memory = $((64 + count))/" | must steppe job run -detach -; done
must steppe system gc
expect_text "the history has dropped the held version" '^false$' query job/app/versions 'any(.Versions[]; .Version == 3)'
before=$(alloc_on c3)
must steppe alloc stop -detach "$before"
replaced_on_c3() { [[ $(alloc_on c3) =~ ^[0-9a-f-]+$ && $(alloc_on c3) != "$before" ]]; }
await replaced_on_c3
until_text "its device still gets it" '^c1=4/current c2=4/current c3=3/current$' devices

touch log/broken-c3-four
must release four -detach
must steppe job release -follow app
until_text "the others take a further version" '^c1=12/current c2=12/current c3=3/current$' devices
must steppe job hold -remove -node c3 app
until_text "a late device that fails goes back alone" '^c1=12/current c2=12/current c3=3/left-behind$' devices
until_text "a condition names it" 'devices-left-behind: An earlier version runs on c3: Version 12 failed' conditions_of app
expect_text "so does the job's status" 'c3 +online +3 +3 +left-behind' steppe job status app
expect "and the web UI" env "STEPPE_ADDR=$NOMAD_ADDR" node /src/agent/ui/tests/edge.js jobs/app '2 on version 12' 'left behind'
expect_text "the job keeps the version" '^12$' query job/app .Version

touch log/broken-c3
must steppe alloc stop -detach "$(alloc_on c3)"
until_text "a device that fails its former version too is named" 'task-failing: .*Device: c3' conditions_of app
tries_on_c3() { query job/app/allocations 'map(select(.NodeName == "c3")) | length'; }
tries=$(tries_on_c3)
sleep 4
expect "and pauses between its tries" test "$(tries_on_c3)" -le $((tries + 2))
rm log/broken-c3 log/broken-c3-four
must steppe job release -node c3 app
until_text "the owner lets it try again" '^c1=12/current c2=12/current c3=12/current$' devices

mac=$(query cluster/members 'map(select(.Name == "c2"))[0].MACs[0]')
expect_text "members are listed with their MAC addresses" "^c2 .* $mac" steppe cluster member list
printf '\xef\xbb\xbfName;MAC\r\npump-2;%s\r\npump-9;02-00-00-00-00-99\r\n' "$(tr 'a-f:' 'A-F-' <<<"$mac")" >names.csv
must steppe var put nomad/nodes/c2/app key=2
expect_text "a new name's effect on variables is told" 'Copy that variable to nomad/nodes/pump-2/app' \
  steppe cluster member rename -dry-run names.csv
expect_text "a spreadsheet names them" 'c2 is now pump-2' steppe cluster member rename names.csv
until_text "the device has its name" 'pump-2=12/current' devices

must steppe job stop -detach -purge app
rows() { steppe operator snapshot save rows.snap >/dev/null && steppe operator snapshot inspect rows.snap; }
until_text "the rows end with the job" '^0$' eval 'rows | grep -cE "^Job(Metadata|Release) " || true'
end_test
