#!/usr/bin/env bash
# (long) Across changes of leader, a real Alertmanager is told of a failure and its end once each, and a rolling restart goes on.
peer=/cache/stand-ins/alertmanager
[ $$ = 1 ] || /src/tools/stand_ins/debian.py $peer prometheus-alertmanager || { echo "SKIPPED: no package prometheus-alertmanager"; exit 0; }
. "$(dirname "$0")/../lib/site_plain.sh"
. /src/tests/integration/lib/health.sh

cat >"$work/alertmanager.yml" <<YAML
route: {receiver: test, group_by: [alertname], group_wait: 0s, group_interval: 1s}
receivers: [{name: test, webhook_configs: [{url: "$receiver/alerts"}]}]
YAML
# Debian's build reads its templates from /usr/share.
# shellcheck disable=SC2016 # the inner shell expands them
unshare --mount sh -c 'mount --bind "$0/usr/share" /usr/share && exec "$0/usr/bin/prometheus-alertmanager" "$@"' $peer \
  --config.file="$work/alertmanager.yml" --storage.path="$work/alertmanager" --cluster.listen-address= \
  --web.listen-address="$gateway:9093" >"$work/alertmanager.log" 2>&1 &

servers=(s1 s2 s3)
form_plain_cluster c1 s1 s2 s3
run_shop

# The old leader comes back as a follower.
kill_leader() {
  local old
  until_text "the cluster can lose a server" '"FailureTolerance":1' steppe operator api /v1/operator/autopilot/health
  old=$(leader)
  stop_agent_on "$old" KILL
  until_text "another server leads" "^s[^${old#s}]$" leader
  start_agent_on "$old"
}
began() { steppe health -job shop -json | jq -r '.[0].Since'; }

expect "Alertmanager is a target" steppe notify set -type alertmanager -job shop alerts "http://$gateway:9093"
# Alertmanager would hide a repeat.
expect "so is a webhook" steppe notify set -type webhook -job shop direct "$receiver/direct"

rm "$work/www/ready"
until_text "the failure arrives" 'has no passing instance' posts /alerts '.[0].body'
since=$(began)
echo "        the message left after $(posts /direct ".[0].time - $(date -d "$since" +%s.%N)") s"
sleep 2
kill_leader
until_text "the condition keeps its start" "^$since$" began
sleep 5

touch "$work/www/ready"
until_text "its end arrives" resolved posts /alerts '.[1].body'
sleep 2
expect "a rolling restart begins" steppe job restart -rolling -detach shop
until_text "with one allocation" '1' restart_counts
kill_leader
until_text "the next leader completes it" '^complete$' restart_status
expect_text "with each allocation restarted once" '^\[1,1\]$' restart_counts

expect_text "Alertmanager has sent two messages" '^\["firing","resolved"\]$' posts /alerts 'map(.body | fromjson.status)'
expect_text "and so have the servers" '^\[\[1,0\],\[0,1\]\]$' posts /direct 'map(.body | fromjson | [.Begun, .Ended | length])'
expect_text "the command follows a restart to its end" 'Job restarted' steppe job restart -rolling shop
expect_text "a server without a client knows no such allocation" 'Unknown allocation' \
  curl -s "http://${address[s1]}:4646/v1/client/allocation/11111111-2222-4333-8444-555555555555/stats"

stop_agent_on s3 KILL
until_text "a lost server puts the quorum at risk" 's3.*stops if one more fails' steppe health
end_test
