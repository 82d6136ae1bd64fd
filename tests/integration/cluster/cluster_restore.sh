#!/usr/bin/env bash
# A drill attracts no member, a confirmed restore attracts all, and root on a server always gets a token.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/host_life.sh
restore_on() { cluster_on "$1" restore -recovery-key "${key:-recovery.key}" "${@:2}" backup.snap; }

form_cluster s1 c1
must steppe var put shop/db password=sesame
keeper db "$(named_volume rows)" "$(pinned_to c1)"
await runs_on db c1
back_up s1

rm -r s1/.config
expect_text "root on a client gets no token" 'run this command on a server' cluster_on c1 admin-token
expect_text "nor does a client's secret" "not one of the cluster's servers" \
  api cluster/admin-token -X PUT -d "$(on c1 jq -c '{MemberSecret}' /var/lib/steppe/enrollment.json)"
expect "root on a server gets one" cluster_on s1 admin-token
expect_text "in its context" 'root on s1' as_root s1 acl token self
expect "which is logged" grep -q "has created an administrator's token" s1/agent.log

add_host s2
head -c 32 /dev/urandom | base64 >wrong.key
head -c 500 backup.snap >short.snap
key=wrong.key expect_text "a wrong key is refused" 'does not open the snapshot' restore_on s2 -drill
expect_text "so is a cut file" 'damaged at byte' cluster_on s2 restore -recovery-key recovery.key -drill short.snap
expect_text "the owner has to choose" 'either -old-cluster-is-gone' restore_on s2
expect_text "a living cluster is not replaced" 'still runs at 10.96.0.1:4646' restore_on s2 -old-cluster-is-gone
python3 -c 'import sys; sys.stdout.buffer.write(sys.stdin.read().replace("\n", "\r\n").encode("utf-16"))' <recovery.key >windows.key
key=windows.key expect_text "a key that PowerShell has saved opens the snapshot too" 'still runs at' restore_on s2 -old-cluster-is-gone
expect_text "these change nothing" '^agent.log site.hcl$' on s2 sh -c 'echo $(ls /var/lib/steppe) $(ls s2/config)'

expect "a drill starts beside the living cluster" restore_on s2 -drill
expect_text "and opens its secrets" sesame as_root s2 var get shop/db

# The snapshot does not know this client.
join_hosts c2
power_off s1
set_address s2 10.96.0.1
on c1 ip neigh flush all
await grep -E 'address=10.96.0.1:4647 .*(certificate|authority)' c1/agent.log
await grep -q 'no server is found' c1/agent.log
expect "a client that searches stays away from a drill, even at its server's address" not grep 'connected to a server.*s2' c1/agent.log
expect_text "it does not take the drill's token either" 'of another one' \
  cluster_on c1 join "$(as_root s2 cluster token create -server 10.96.0.1)"
expect "the drill ends" cluster_on s2 leave -force

set_address s2 10.96.0.2
expect "the same host is restored in earnest" restore_on s2 -old-cluster-is-gone
talk_to s2
await answers c1
await answers c2
expect_text "the clients return, and the task has run on" '^start$' rows_of db

power_on s1
on s2 ip neigh flush all
await voters_are s1 s2
expect "a server that was given up joins, and keeps its state aside" on s1 sh -c 'ls /var/lib/steppe/server/left-*.snap'

# `cluster init` and `operator snapshot restore` give another authority, which needs a token on each client.
rm backup.snap
back_up s2
power_off s1 s2 c2
unset "${!NOMAD_@}"
form_cluster s3
expect_text "a restore into a new cluster says what clients need" 'cluster join TOKEN' steppe operator snapshot restore backup.snap
expect "and keeps the owner's token" steppe operator root keyring recover <recovery.key
until_text "the cluster names the former authority" '^1$' query cluster/ca '.Authority.RestoredFrom | length'
expect "an enrolled client takes its token" cluster_on c1 join "$(join_token client)"
until_text "and keeps its task" '^start$' rows_of db

add_host s4
fixture=/src/tests/data/secure-cluster-3
expect "an earlier release's snapshot is restored" cluster_on s4 restore -recovery-key $fixture/recovery-key -old-cluster-is-gone $fixture/snapshot
expect_text "with its join tokens" diskless as_root s4 cluster token list
power_off s3 s4 c1

# Servers that the snapshot knows as clients, or not at all, have a quorum of their own.
has_left_state() { on "$1" sh -c 'ls /var/lib/steppe/server/left-*.snap'; }
agent_settings='autopilot { server_stabilization_time = "1s" }'
unset "${!NOMAD_@}"
form_cluster s5 c3 c4
rm backup.snap
back_up s5
must steppe cluster member promote c3
must steppe cluster member promote c4
join_hosts s6
await voters_are c3 c4 s5 s6
power_off s5 s6 c3 c4

add_host s7
must restore_on s7 -old-cluster-is-gone -name s5
talk_to s7

power_on s5 s6 c3
await voters_are c3 s5 s6
expect "a client that was promoted since yields, although the replaced server runs" has_left_state c3
expect "so does a server that joined since" has_left_state s6

# This one cannot prove its promotion, as after a rotation that the snapshot lacks.
must steppe cluster ca rotate
power_on c4
until_text "health names a server that is not admitted" 'c4 is refused' steppe health
expect_text "it takes a server's token" 'as a server' cluster_on c4 join "$(join_token server)"
await voters_are c3 c4 s5 s6
expect "and keeps its state aside" has_left_state c4
power_off s5 s6 s7 c3 c4

unset "${!NOMAD_@}"
form_cluster s8 c5
rm backup.snap
back_up s8
power_off s8 c5
add_host s9
expect_text "a client's name is not taken unasked" 'has a client named c5' restore_on s9 -old-cluster-is-gone -name c5
expect "the administrator can give it" restore_on s9 -old-cluster-is-gone -name c5 -replace-member
talk_to s9
power_on c5
until_text "which locks that client out" 'removed from the cluster|has taken its place|was replaced' cat c5/agent.log
expect_text "and leaves one member of that name" '^server$' query cluster/members 'map(select(.Name == "c5").Role) | join(" ")'
end_test
