#!/usr/bin/env bash
# (long) Issued certificates over expiry, retirement, a restore and a purge; agents that join by their configuration.
. "$(dirname "$0")/../lib/secure.sh"
for n in 1 2 3 4; do add_host $n; done
# Waits for the end of the certificate that this host has now.
outlast() {
  local end; end=$(date +%s -d "$(enrolled "$1" .Grant.Expires)")
  while [ "$(date +%s)" -le $((end + 1)) ]; do sleep 0.5; done
}
# by_file N ROLE SETTINGS: as a machine's join block configures its agent.
by_file() {
  printf 'data_dir = "/var/lib/steppe"\nclient { enabled = true }\ncluster {\n enabled = true\n join_token = "%s"\n}\n%b\n' \
    "$(admin cluster token create -role "$2" -ttl never)" "${3:-}" >"$work/$1/etc/steppe.d/steppe.hcl"
  start_host "$1"
}

# A stand-in for systemd, which knows no unit yet and runs the one that it is given.
cat >"$work/1/bin/systemctl" <<'SH'
#!/bin/sh
case $1 in
  cat) exit 1 ;;
  enable) cd /var/lib/steppe; eval "exec $(sed -n 's/^ExecStart=//p' /etc/systemd/system/steppe.service)" >agent.log 2>&1 & echo $! >agent.pid ;;
esac
SH
chmod +x "$work/1/bin/systemctl"
on 1 sh -c 'mount -t tmpfs none /run; mkdir -p /run/systemd/system /etc/systemd/system'
expect "a cluster with certificates of 15 s" admin cluster init -certificate-ttl 15s
settings_of() { grep -Ev '^(#|ExecStart|Documentation)' "$1"; }
expect "its unit is the package's" diff <(settings_of /src/tools/package/steppe.service) <(settings_of "$work/1/etc/systemd/system/steppe.service")
expect "a snapshot is saved" admin operator snapshot save early.snap

for n in 2 3; do by_file $n server 'server {\n enabled = true\n as_needed = true\n}'; done
by_file 4 client
until_text "three join by their files" '^host-1 host-2 host-3 host-4$' ready_nodes || exit
until_text "two of them as servers" '^1$' tolerance

stop_host 3; stop_host 4
until_text "the authority is rotated while two are off" 'new key' admin cluster ca rotate
sleep 3
expect "the old one is retired" admin cluster ca retire -force
outlast 3; outlast 4
start_host 3; start_host 4
for n in 3 4; do until_text "host $n is back after its certificate's end" '^reached$' reached $n; done
until_text "all servers vote" '^1$' tolerance

for n in 1 2 3 4; do stop_host $n KILL; done
for n in 1 2 3 4; do outlast $n; done
for n in 4 3 2 1; do start_host $n; done
for n in 1 2 3 4; do until_text "all were off past the end: host $n is back" '^reached$' reached $n; done

root=$(admin cluster ca show)
expect "a snapshot from before the joins and the rotation is restored" admin operator snapshot restore early.snap
until_text "all are members again" '^4$' query cluster/members length
until_text "and nodes" '^host-1 host-2 host-3 host-4$' ready_nodes
expect "the authority has stayed" test "$root" = "$(admin cluster ca show)"

stop_host 4
expect "a client is purged" admin operator api -X PUT "/v1/node/$(node_id 4)/purge" </dev/null
outlast 4
start_host 4
until_text "it is told why it gets no certificate" 'refuse this agent.*purged' tail -n 20 "$work/4/lib/steppe/agent.log"
stop_host 4
by_file 4 client
until_text "a new token lets it in" '^reached$' reached 4

old=$(node_id 4)
stop_host 4 KILL
until_text "the client is lost" '^down$' query "node/$old" .Status
expect "its replacement is approved" admin node replace "$old"
add_host 5
expect "another host joins under its name" on 5 steppe cluster join -name host-4 "$(admin cluster token create)"
until_text "and is that node" '^ready$' query "node/$old" .Status
outlast 5
expect_text "only the new one is a member" '^1$' query cluster/members 'map(select(.Name == "host-4")) | length'
expect "and it renews" on 5 steppe operator api /v1/agent/health </dev/null

add_host 6
by_file 6 server 'server {\n enabled = true\n as_needed = true\n}'
until_text "a fourth machine with a server's token is a node" '^reached$' reached 6
outlast 6
expect_text "but no server" '^3$' query status/peers length
echo "$root" >"$work/root.pem"
expect "and it renews too" curl -sSf --cacert "$work/root.pem" https://10.98.0.6:4646/v1/cluster/ca
end_test
