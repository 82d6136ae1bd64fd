#!/usr/bin/env bash
# Two regions of one server each, with certificates of one authority and one key, and a client in each: commands reach the other
# region and its nodes, and the key is replaced while all runs.
. "$(dirname "$0")/../lib/site_plain.sh"
steppe tls ca create >/dev/null
# place ROLE HOST REGION SERVER
place() {
  servers=("$4")
  add_plain_hosts "$2"
  steppe tls cert create "-$1" -region "$3" >/dev/null
  cat >"$2/config/region.hcl" <<HCL
region = "$3"
tls {
  rpc       = true
  ca_file   = "$work/nomad-agent-ca.pem"
  cert_file = "$work/$3-$1-nomad.pem"
  key_file  = "$work/$3-$1-nomad-key.pem"
}
HCL
  start_agent_on "$2"
}
place server s1 east s1; place server s2 west s2; place client c1 east s1; place client c2 west s2
for host in c1 c2; do until_text "$host is in" 'ready' ask $host steppe node status; done
expect_text "a region that nobody knows" 'No path to region' ask c1 steppe job status -region west
until_text "one joins the other" 'Joined 1' ask s1 steppe server join "${address[s2]}"
expect_text "both are listed" '\["east","west"\]' ask c2 steppe operator api /v1/regions
expect_text "with their leaders" 's2.west .* alive +true' ask c1 steppe server members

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
expect "a job goes to the region that it names" ask c1 steppe job run far.hcl
expect_text "and is not in this one" 'No running jobs' ask c1 steppe job status
until_text "its logs come through both regions" 'from west' ask c1 steppe alloc logs -region west -job far
size_of_big() { steppe alloc fs -region west -job far say/local/big | wc -c; }
until_text "and a long file" '^5000000$' ask c1 size_of_big
expect_text "and a command inside it" 'inside' ask c1 steppe alloc exec -region west -i=false -job far /bin/echo inside

new_key=$(steppe operator gossip keyring generate)
expect_text "a client gets no keys" 'Permission denied' ask c1 steppe operator gossip keyring list
expect_text "a key is installed before it is used" 'install it first' ask s1 steppe operator gossip keyring use "$new_key"
expect "install" ask s1 steppe operator gossip keyring install "$new_key"
expect "use" ask s2 steppe operator gossip keyring use "$new_key"
expect "remove" ask s1 steppe operator gossip keyring remove "$cluster_key"
stop_agent_on s2 KILL
expect_text "the list says who is missing" 'known to 1 of 2 servers' ask s1 steppe operator gossip keyring list
start_agent_on s2
until_text "a restarted server knows the other region" ' c1 ' ask s2 steppe node status -region east
holders() { steppe operator api /v1/agent/keyring/list | jq -c --arg key "$new_key" '[.Keys[$key], (.Keys | length)]'; }
expect_text "and the new key alone" '^\[2,1\]$' ask s2 holders
expect "which no log has" test -z "$(grep -lF -e "$new_key" -e "$cluster_key" ./*/agent.log)"
expect_text "and only its owner reads" '^600$' stat -c %a s2/data/server/gossip-keys

for _ in 1 2 3; do echo "not gossip" >"/dev/udp/${address[s1]}/4648"; done
until_text "stray datagrams are counted" '^nomad_serf_refused 3' ask s1 steppe operator api '/v1/metrics?format=prometheus'
expect_text "and said once" '^1$' grep -c 'gossip datagram is refused' s1/agent.log
end_test
