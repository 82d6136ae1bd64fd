#!/usr/bin/env bash
# `cluster join` names a closed port and follows a moved server; `cluster leave` cleans a host and keeps its volumes.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/host_life.sh

# Prints the processes, mounts, bridges and firewall rules that an agent has left on a host.
remains_on() {
  on "$1" ps -eo stat=,comm= | grep -E '^[^Z].*(steppe|httpd)'
  on "$1" grep /var/lib/steppe/ /proc/mounts
  on "$1" ip -o link show type bridge
  on "$1" nft list ruleset | grep steppe
}
is_clean() { ! remains_on "$1" | grep .; }
rows_on() { on "$1" find /var/lib/steppe/containers/volumes -name rows -type f -exec cat {} + | xargs; }

# Puts the program and its configuration where the package has them, for that host alone.
unpack_on() {
  local top
  for top in /usr/bin /etc /var/log; do
    must on "$1" mkdir -p /var/lib/{upper,work}$top /var/lib/dpkg/alternatives
    must on "$1" mount -t overlay overlay -o lowerdir=$top,upperdir=/var/lib/upper$top,workdir=/var/lib/work$top $top
  done
  must on "$1" cp "$bin/steppe" "$bin/steppe-executor" /usr/bin
  must on "$1" ln -s "$work/$1/config" /etc/steppe.d
}

agent_settings='cluster { mdns = false }'
form_cluster s1
add_host c1
on s1 nft 'add table inet f; add chain inet f i { type filter hook input priority 0; }; add rule inet f i tcp dport 4647 reject'
expect_text "join names a closed port" 'RPC port at 10.96.0.1:4647' cluster_on c1 join "$(join_token server)"
expect_text "and admits nobody" '^1$' query cluster/members length
expect_text "a blank host has nothing to leave" 'has not joined a cluster' cluster_on c1 leave
on s1 nft delete table inet f

on c1 nft 'add table inet own; add chain inet own f { type filter hook forward priority 0; policy drop; }'
must cluster_on c1 join "$(join_token client)"
expect "trying an open port is no fault for the server" not grep 'no connection with another agent' s1/agent.log
close_node s1
keeper db "$(named_volume rows)"
printf 'type = "host"\nname = "pg"\nplugin_id = "mkdir"\nnode_id = "%s"\n' "$(node_id c1)" >pg.hcl
must steppe volume create pg.hcl
site_job web 1
await runs_on db c1
await serves web 1
open_node s1

set_address s1 10.96.0.101
talk_to s1
await node_is s1 ready
until_text "the server advertises its new address" '^10.96.0.101:4646$' query cluster/ca '.Servers.HTTP[0]'
expect "an enrolled host takes it from a token" cluster_on c1 join "$(join_token client)"
until_text "and keeps its task" '^start$' rows_of db
expect_text "and its membership" '^2$' query cluster/members length

expect_text "the last server cannot leave" 's1 is the last server' cluster_on s1 leave
expect_text "a deadline is a duration" 'deadline' cluster_on c1 leave -deadline soon
expect_text "neither drains a node" '^true$' query nodes 'all(.SchedulingEligibility == "eligible")'

expect "a host with tasks has things to clean" not is_clean c1
unpack_on c1
stop_agent_on c1
program[c1]=/usr/bin/steppe
start_agent_on c1
await answers c1
on c1 cp --remove-destination "$bin/steppe" /usr/bin/steppe
expect_text "an upgraded package asks for a restart" 'systemctl restart steppe' on c1 sh /src/tools/package/postinst configure 0.0.1
expect_text "servers show both versions" ' 2\.0\.6 .* [0-9]+\.[0-9]+\.[0-9]+(\+[a-z0-9.]+)?$' steppe server members
expect_text "and so do nodes" ' 2\.0\.6 .* [0-9]+\.[0-9]+\.[0-9]+(\+[a-z0-9.]+)?$' steppe node status -verbose
expect_text "the package's removal keeps the member" 'still a member' on c1 sh /src/tools/package/prerm remove
await is_clean c1
expect_text "and stops tasks gracefully" '^start end$' rows_on c1
start_agent_on c1
until_text "the next agent starts them again" '^start end start$' rows_of db

cluster_on c1 leave -yes >left 2>&1
expect_text "a client leaves" 'has left its cluster' cat left
expect_text "it names the job whose data it has" 'delete-data:default/db' cat left
expect_text "and the volume" 'The volume .*rows is kept in /var/lib/steppe/' cat left
await is_clean c1
expect_text "which is whole" '^start end start end$' rows_on c1
expect "the host's own firewall stays" on c1 nft list chain inet own f
await runs_on web s1
until_text "the job with data waits" c1 conditions_of db
expect "and does not start empty" runs_on db

add_host c2
enroll c2 join -name c1 "$(join_token client)"
until_text "another host takes the name" '^2$' query nodes 'map(select(.Status == "ready" and .SchedulingEligibility == "eligible")) | length'
expect_text "and is not mistaken for the one with the data" 'earlier node of that name' steppe job home keep db c1
must cluster_on c2 leave

expect_text "the host can join again under its name" '^c1 has joined' cluster_on c1 join "$(join_token client)"
until_text "and the job has its data back" '^start end start end start$' rows_of db
until_text "the node has its host volume too" '^true$' query "node/$(node_id c1)" '.HostVolumes | has("pg")'
expect_text "a removal names the job whose data it gives up" 'delete-data:default/db' steppe cluster member remove -yes c1

stop_agent_on s1 KILL
expect_text "-force needs neither cluster nor agent" "server's files are kept in" cluster_on s1 leave -force
await is_clean s1
expect "and leaves a blank host" cluster_on s1 init
end_test
