#!/usr/bin/env bash
# (long) The stack of steady.sh with issued certificates that last 20 s: renewals and rotations disturb nothing.
. "$(dirname "$0")/../lib/steady.sh"
export NOMAD_CACERT=$work/ca.pem NOMAD_TOKEN
NOMAD_TOKEN=$(cat /proc/sys/kernel/random/uuid)
api_scheme=https

sed -i '/bootstrap_expect\|encrypt\|retry_join\|servers =/d' ./*/config/agent.hcl
configure s1 'cluster {' 'enabled = true' 'create = true' "bootstrap_token = \"$NOMAD_TOKEN\"" '}'
start_agent_on s1
until_text "the first server has an authority" BEGIN jq -r .Grant.Authority.Certificate s1/data/enrollment.json || exit
cp "$work/out" "$work/ca.pem"

talk_to s1
until_text "certificates last 20 s" 'new key' steppe cluster ca rotate -certificate-ttl 20s || exit
for name in s2 s3 c1 c2; do
  if [[ $name == s? ]]; then role=server; else role=client; fi
  configure $name 'cluster {' 'enabled = true' "join_token = \"$(join_token $role)\"" '}'
  start_agent_on $name
done
talk_to c1
for name in c1 c2; do await node_is $name ready; done

# How many agents show a certificate that this root alone verifies now.
verified_by() {
  local ip
  for ip in "${address[@]}"; do curl -s -m 10 -o /dev/null --cacert "$1" "https://$ip:4646/v1/agent/health" && echo; done | wc -l
}

start_stack
sleep 45
expect_text "after two lifetimes, all five have a valid certificate" '^5$' verified_by "$work/ca.pem"
undisturbed "certificates are renewed"

expect "the authority is rotated" steppe cluster ca rotate
until_text "the old one is retired" 'only the newest' steppe cluster ca retire
steppe cluster ca show >"$work/new.pem"
until_text "all five have a certificate of the new root" '^5$' verified_by "$work/new.pem"
undisturbed "the authority is rotated"

lost=$(leader)
end KILL c2
expect "it is rotated while a client is off" steppe cluster ca rotate
end KILL "$lost"
until_text "and retired without the leader of then" 'only the newest' steppe cluster ca retire -force
sleep 21
start_agents c2 "$lost"
until_text "both renew after their certificates have ended" '^5$' verified_by "$work/new.pem"
undisturbed "agents miss a rotation and their expiry" 100

echo "$(wc -l <"$work/probes") requests, $(cat ./*/agent.log | grep -c 'certificate renewed') renewals"
stop_stack
end_test
