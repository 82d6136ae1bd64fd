#!/usr/bin/env bash
# Two regions of one server each, with certificates of one authority and one key, and a client in each: commands reach the other
# region and its nodes, and the key is replaced while all runs.
. "$(dirname "$0")/../lib/agent.sh"
. "$(dirname "$0")/../lib/cluster.sh"
cd "$work" || exit 1
steppe tls ca create >/dev/null
# place ROLE NUMBER REGION SERVER
place() {
  "$1_config" "$2"
  steppe tls cert create "-$1" -region "$3" >/dev/null
  sed -i "s/bootstrap_expect = 3/bootstrap_expect = 1/; /retry_join/d; s/servers = .*/servers = [\"$net.$4\"]/" "$1$2.hcl"
  cat >>"$1$2.hcl" <<HCL
region = "$3"
tls {
  rpc       = true
  ca_file   = "$work/nomad-agent-ca.pem"
  cert_file = "$work/$3-$1-nomad.pem"
  key_file  = "$work/$3-$1-nomad-key.pem"
}
HCL
  start "$1$2"
}
place server 1 east 1; place server 2 west 2; place client 3 east 1; place client 4 west 2
for n in 3 4; do until_text "client $n is in" 'ready' on $n steppe node status; done
expect_text "a region that nobody knows" 'No path to region' on 3 steppe job status -region west
until_text "one joins the other" 'Joined 1' on 1 steppe server join "$net.2"
expect_text "both are listed" '\["east","west"\]' on 4 steppe operator api /v1/regions
expect_text "with their leaders" 'server-2.west .* alive +true' on 3 steppe server members

cat >far.hcl <<'HCL'
job "far" {
  region = "west"
  type   = "batch"
  task "say" {
    driver = "raw_exec"
    config {
      command = "/bin/sh"
      args    = ["-c", "echo from $NOMAD_REGION; head -c 5000000 /dev/zero >local/big; exec sleep 600"]
    }
  }
}
HCL
expect "a job goes to the region that it names" on 3 steppe job run far.hcl
expect_text "and is not in this one" 'No running jobs' on 3 steppe job status
until_text "its logs come through both regions" 'from west' on 3 steppe alloc logs -region west -job far
size_of_big() { steppe alloc fs -region west -job far say/local/big | wc -c; }
until_text "and a long file" '^5000000$' on 3 size_of_big
expect_text "and a command inside it" 'inside' on 3 steppe alloc exec -region west -i=false -job far /bin/echo inside

new_key=$(steppe operator gossip keyring generate)
expect_text "a client gets no keys" 'Permission denied' on 3 steppe operator gossip keyring list
expect_text "a key is installed before it is used" 'install it first' on 1 steppe operator gossip keyring use "$new_key"
expect "install" on 1 steppe operator gossip keyring install "$new_key"
expect "use" on 2 steppe operator gossip keyring use "$new_key"
expect "remove" on 1 steppe operator gossip keyring remove "$cluster_key"
end KILL server2
expect_text "the list says who is missing" 'known to 1 of 2 servers' on 1 steppe operator gossip keyring list
start server2
until_text "a restarted server knows the other region" 'client-3' on 2 steppe node status -region east
holders() { steppe operator api /v1/agent/keyring/list | jq -c --arg key "$new_key" '[.Keys[$key], (.Keys | length)]'; }
expect_text "and the new key alone" '^\[2,1\]$' on 2 holders
expect "which no log has" test -z "$(grep -lF -e "$new_key" -e "$cluster_key" ./*.log)"
expect_text "and only its owner reads" '^600$' stat -c %a server2/server/gossip-keys

for _ in 1 2 3; do echo "not gossip" >"/dev/udp/$net.1/4648"; done
until_text "stray datagrams are counted" '^nomad_serf_refused 3' on 1 steppe operator api '/v1/metrics?format=prometheus'
expect_text "and said once" '^1$' grep -c 'gossip datagram is refused' server1.log
end_test
