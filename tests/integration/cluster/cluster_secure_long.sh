#!/usr/bin/env bash
# (long) Issued certificates over expiry, retirement, a restore and a purge; agents that join by their configuration.
. "$(dirname "$0")/../lib/site_packaged.sh"
add_packaged_hosts s1 s2 s3 c1
# Waits for the end of the certificate that this host has now.
outlast() {
  local end; end=$(date +%s -d "$(enrolled "$1" .Grant.Expires)")
  while [ "$(date +%s)" -le $((end + 1)) ]; do sleep 0.5; done
}
# by_file HOST ROLE SETTINGS: as a machine's join block configures its agent.
by_file() {
  printf 'data_dir = "/var/lib/steppe"\nclient { enabled = true }\ncluster {\n enabled = true\n join_token = "%s"\n}\n%b\n' \
    "$(admin cluster token create -role "$2" -ttl never)" "${3:-}" >"$work/$1/etc/steppe.d/steppe.hcl"
  start_agent_on "$1"
}

# A stand-in for systemd, which knows no unit yet and runs the one that it is given.
mkdir path
cat >path/systemctl <<'SH'
#!/bin/sh
case $1 in
  cat) exit 1 ;;
  enable) cd /var/lib/steppe; eval "exec $(sed -n 's/^ExecStart=//p' /etc/systemd/system/steppe.service)" >>agent.log 2>&1 & ;;
esac
SH
chmod +x path/systemctl
on s1 mkdir -p /run/systemd/system /etc/systemd/system
PATH=$work/path:$PATH expect "a cluster with certificates of 15 s" admin cluster init -certificate-ttl 15s
settings_of() { grep -Ev '^(#|ExecStart|Documentation)' "$1"; }
expect "its unit is the package's" diff <(settings_of /src/tools/package/steppe.service) <(settings_of "$work/s1/etc/systemd/system/steppe.service")
expect "a snapshot is saved" admin operator snapshot save early.snap

for host in s2 s3; do by_file $host server 'server {\n enabled = true\n as_needed = true\n}'; done
by_file c1 client
until_text "three join by their files" '^c1 s1 s2 s3$' ready_nodes || exit
until_text "two of them as servers" '^1$' tolerance

stop_agent_on s3; stop_agent_on c1
until_text "the authority is rotated while two are off" 'new key' admin cluster ca rotate
sleep 3
expect "the old one is retired" admin cluster ca retire -force
outlast s3; outlast c1
start_agent_on s3; start_agent_on c1
for host in s3 c1; do until_text "$host is back after its certificate's end" '^reached$' reached $host; done
until_text "all servers vote" '^1$' tolerance

for host in s1 s2 s3 c1; do stop_agent_on $host KILL; done
for host in s1 s2 s3 c1; do outlast $host; done
for host in c1 s3 s2 s1; do start_agent_on $host; done
for host in s1 s2 s3 c1; do until_text "all were off past the end: $host is back" '^reached$' reached $host; done

root=$(admin cluster ca show)
expect "a snapshot from before the joins and the rotation is restored" admin operator snapshot restore early.snap
until_text "all are members again" '^4$' query cluster/members length
until_text "and nodes" '^c1 s1 s2 s3$' ready_nodes
expect "the authority has stayed" test "$root" = "$(admin cluster ca show)"

stop_agent_on c1
expect "a client is purged" admin operator api -X PUT "/v1/node/$(node_id c1)/purge" </dev/null
outlast c1
start_agent_on c1
until_text "it is told why it gets no certificate" 'refuse this agent.*purged' tail -n 20 "$work/c1/agent.log"
stop_agent_on c1
by_file c1 client
until_text "a new token lets it in" '^reached$' reached c1

old=$(node_id c1)
stop_agent_on c1 KILL
until_text "the client is lost" '^down$' query "node/$old" .Status
expect "its replacement is approved" admin node replace "$old"
add_packaged_hosts c2
expect "another host joins under its name" on c2 steppe cluster join -name c1 "$(admin cluster token create)"
until_text "and is that node" '^ready$' query "node/$old" .Status
outlast c2
expect_text "only the new one is a member" '^1$' query cluster/members 'map(select(.Name == "c1")) | length'
expect "and it renews" on c2 steppe operator api /v1/agent/health </dev/null

add_packaged_hosts s4
by_file s4 server 'server {\n enabled = true\n as_needed = true\n}'
until_text "a fourth machine with a server's token is a node" '^reached$' reached s4
outlast s4
expect_text "but no server" '^3$' query status/peers length
echo "$root" >"$work/root.pem"
expect "and it renews too" curl -sSf --cacert "$work/root.pem" https://10.96.0.4:4646/v1/cluster/ca
end_test
