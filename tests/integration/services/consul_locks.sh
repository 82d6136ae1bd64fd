#!/usr/bin/env bash
# (long) Locks on three servers and two clients while the leader is killed or frozen: no second holder, and no session lost.
. "$(dirname "$0")/../lib/site_plain.sh"
rounds=${1:-2}
consul() { curl -s -m 20 "http://${address[c1]}:8500/v1/$1" "${@:2}"; }
voters() { steppe operator raft list-peers | grep -c ' true '; }
grants() { wc -l <"$work/acquired"; }
granted_since() { [ "$(grants)" -ge $(($1 + 20)) ] && echo enough; }

servers=(s1 s2 s3)
add_plain_hosts c1 c2
for host in c1 c2; do
  configure $host 'service_catalog {' 'mode = "built-in"' 'bind_address = "0.0.0.0"' 'dns_port = 0' 'task_dns = false' '}'
done
form_plain_cluster c1 c2 s1 s2 s3
until_text "three servers vote" '^3$' voters || exit
members() { consul agent/members | jq -r 'map(.Tags.role) | sort | join(" ")'; }
until_text "all agents are members" '^consul consul consul node node$' members || exit
until_text "a session" '"ID"' consul session/create -X PUT -d '{"TTL":"10m"}'
keeper=$(jq -r .ID "$work/out")
until_text "holds a lock" '^true$' consul "kv/kept?acquire=$keeper" -X PUT

touch "$work/acquired"
python3 /src/tests/integration/programs/lock_history.py "$work" "${address[c1]}:8500" "${address[c2]}:8500" >"$work/history.log" 2>&1 &
writer=$!
for round in $(seq "$rounds"); do
  until_text "round $round: locks are granted" enough granted_since "$(grants)" || exit
  until_text "a server leads" '^s[123]$' leader || exit
  leader=$(cat "$work/out")

  if ((round % 3 == 2)); then
    kill -STOP "$(agent_on "$leader")"
    until_text "another leads while server $leader is frozen" "[^${leader#s}]:4647" curl -s -m 1 "http://${address[$(next_server "$leader")]}:4646/v1/status/leader"
    sleep 2
    kill -CONT "$(agent_on "$leader")"
  else
    stop_agent_on "$leader" KILL
    until_text "and also after server $leader was killed" enough granted_since "$(grants)" || exit
    start_agent_on "$leader"
  fi
  until_text "it is back" ready ask "$leader" steppe node status
done

touch "$work/stop"
expect "the history is linearizable" wait "$writer"
tail -n 1 "$work/history.log"

stop_agent_on c1
start_agent_on c1
until_text "the first session has outlived the leaders and its agent" "\"ID\":\"$keeper\"" consul "session/renew/$keeper" -X PUT
until_text "and holds its lock" "\"Session\":\"$keeper\"" consul kv/kept
end_test
