#!/usr/bin/env bash
# (long) Under a probe, a cluster grows to three servers, moves to new addresses, replaces each of them, and is restored.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/host_life.sh

# The owner's computer has only a context, which is made while the cluster has one host.
# A command that is under way when its host vanishes gets no reset, and would wait for minutes.
owner() (unset "${!NOMAD_@}"; timeout 40 "$bin/steppe" "$@")

# Each round writes a variable, and loads the page from the instances that the catalogue has last listed.
probe() {
  local round=0 listed one result endpoints=''
  until [ -e probe.stop ]; do
    round=$((round + 1))
    owner var put "probe/$round" round=$round >/dev/null && echo "probe/$round" >>written
    listed=$(owner service info -json web) && endpoints=$(jq -r '.[] | "\(.Address):\(.Port)"' <<<"$listed")

    result=failed
    for one in $endpoints; do curl -fs -m 5 "http://$one" >/dev/null && result=served && break; done
    echo $result >>pages
    sleep 0.5
  done 2>probe.log
}
has_written() { [ "$(wc -l <written)" -ge "$1" ] || not tail -n 5 probe.log; }
probe_goes_on() { await has_written $(($(wc -l <written) + 2)); }
never_failed() { probe_goes_on; grep -q served pages && not grep failed pages; }

form_cluster s1
must steppe context add home
site_job web 2
await serves web 2
touch written
probe &
prober=$!

add_host s2
expect_text "join says what two servers mean" 'two servers.*either' cluster_on s2 join "$(join_token server)"
join_hosts s3 c1
await voters_are s1 s2 s3
site_job db 1 "$(named_volume rows)" "$(pinned_to c1)"
await serves db 1
expect "the page is served while the cluster grows" never_failed

# Two servers get their new leases after a power cut, and the other hosts while they run.
power_off s1 s2
address[s1]=10.96.0.101 address[s2]=10.96.0.102
set_address s3 10.96.0.103
set_address c1 10.96.0.111
power_on s1 s2
talk_to s1
for host in s1 s2 s3 c1; do await answers $host; done
await serves web 2
await serves db 1
expect_text "a service follows its node" '^10\.96\.0\.111:' endpoints_of db
expect_text "and finds its data there" '^start start$' page_of db
expect "commands on a host reach its agent" as_root s1 node status -self
until_text "the cluster advertises the new addresses" '^(10\.96\.0\.10[123]:4646 ?){3}$' query cluster/ca '.Servers.HTTP | join(" ")'
probe_goes_on
: >pages

servers=(s1 s2 s3)
for new in s4 s5 s6; do
  join_hosts $new
  talk_to $new
  await voters_are "${servers[@]}" $new
  expect "${servers[0]} leaves" cluster_on "${servers[0]}" leave
  servers=("${servers[@]:1}" "$new")
  await voters_are "${servers[@]}"
done
expect "the page is served while each server is replaced" never_failed
expect_text "those that left are no members" '^c1 s4 s5 s6$' query cluster/members 'map(.Name) | sort | join(" ")'

sort written >backed-up
back_up s5
database=$(live db ID)
power_off s4 s5 s6
add_host s7
expect "one command restores the cluster" cluster_on s7 restore -recovery-key recovery.key -old-cluster-is-gone backup.snap
talk_to s7
await answers c1
probe_goes_on
touch probe.stop
wait $prober

expect_text "the client is back with its task" "^$database\$" live db ID
expect_text "which has not started again" '^start start$' page_of db
query 'vars?prefix=probe' '.[].Path' | sort >restored
expect "every write before the snapshot is there" test -z "$(comm -23 backed-up restored)"
expect "and root on the new server can read it" as_root s7 var get "$(head -n 1 backed-up)"

for lost in $(query cluster/members '.[] | select(.Name | test("s[456]")).ID'); do must owner cluster member remove "$lost"; done
await serves web 2
end_test
