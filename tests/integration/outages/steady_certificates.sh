#!/usr/bin/env bash
# (long) The stack of steady.sh with issued certificates that last 20 s: renewals and rotations disturb nothing.
. "$(dirname "$0")/../lib/steady.sh"
export STEPPE_ADDR=https://$node_ip:4646 STEPPE_CACERT=$work/ca.pem CURL_CA_BUNDLE=$work/ca.pem XDG_CONFIG_HOME=$work

form_cluster() {
  local name role
  STEPPE_TOKEN=$(cat /proc/sys/kernel/random/uuid); export STEPPE_TOKEN
  sed -i '/bootstrap_expect\|retry_join\|servers =/d' "$work"/{s?,one,two}.hcl
  printf 'cluster {\n enabled = true\n create = true\n bootstrap_token = "%s"\n}\n' "$STEPPE_TOKEN" >>"$work/s1.hcl"
  start s1
  until_text "the first server has an authority" BEGIN jq -r .Grant.Authority.Certificate "$work/s1/enrollment.json" || exit
  cp "$work/out" "$work/ca.pem"

  local -x STEPPE_ADDR=https://${ip_of[s1]}:4646
  until_text "certificates last 20 s" 'new key' steppe cluster ca rotate -certificate-ttl 20s || exit
  for name in s2 s3 one two; do
    if [[ $name == s? ]]; then role=server; else role=client; fi
    printf 'cluster {\n enabled = true\n join_token = "%s"\n}\n' "$(steppe cluster token create -role $role)" >>"$work/$name.hcl"
    start "$name"
  done
}

# How many agents show a certificate that this root alone verifies now.
verified_by() {
  local ip
  for ip in "${ip_of[@]}"; do curl -s -m 10 -o /dev/null --cacert "$1" "https://$ip:4646/v1/agent/health" && echo; done | wc -l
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
end KILL two
expect "it is rotated while a client is off" steppe cluster ca rotate
end KILL "$lost"
until_text "and retired without the leader of then" 'only the newest' steppe cluster ca retire -force
sleep 21
start two "$lost"
until_text "both renew after their certificates have ended" '^5$' verified_by "$work/new.pem"
undisturbed "agents miss a rotation and their expiry" 100

echo "$(wc -l <"$work/probes") requests, $(grep -c 'certificate renewed' "$work/agent.log") renewals"
stop_stack
end_test
