#!/usr/bin/env bash
# Locks on three servers and two clients while the leader is killed or frozen: no second holder, and no session lost.
if [ -z "${OWN_NETWORK:-}" ]; then
  [ "$(id -u)" = 0 ] || { echo "SKIPPED ${0##*/}: a network namespace needs root"; exit 0; }
  OWN_NETWORK=1 exec unshare --net "$0" "$@"
fi
ip link set lo up
. "$(dirname "$0")/../lib/agent.sh"
. "$(dirname "$0")/../lib/cluster.sh"
rounds=${1:-2}
api() { curl -s -m 20 "http://127.0.0.1:8504/v1/$1" "${@:2}"; }
voters() { on 4 steppe operator raft list-peers | grep -c ' true '; }
grants() { wc -l <"$work/acquired"; }
granted_since() { [ "$(grants)" -ge $(($1 + 20)) ] && echo enough; }

for n in 1 2 3; do server_config $n; start server$n; done
for n in 4 5; do
  client_config $n
  printf 'service_catalog {\n mode = "built-in"\n http_port = 850%s\n dns_port = 0\n task_dns = false\n}\n' $n >>"$work/client$n.hcl"
  start client$n
done
until_text "three servers vote" '^3$' voters || exit
members() { api agent/members | jq -r 'map(.Tags.role) | sort | join(" ")'; }
until_text "all agents are members" '^consul consul consul node node$' members || exit
until_text "a session" '"ID"' api session/create -X PUT -d '{"TTL":"10m"}'
keeper=$(jq -r .ID "$work/out")
until_text "holds a lock" '^true$' api "kv/kept?acquire=$keeper" -X PUT

touch "$work/acquired"
python3 "$(dirname "$0")/../programs/lock_history.py" "$work" 127.0.0.1:8504 127.0.0.1:8505 >"$work/history.log" 2>&1 &
writer=$!
for round in $(seq "$rounds"); do
  until_text "round $round: locks are granted" enough granted_since "$(grants)" || exit
  until_text "a server leads" ':4647' on 4 steppe operator api /v1/status/leader || exit
  leader=$(sed -E 's/.*\.([0-9]):4647.*/\1/' "$work/out")

  if ((round % 3 == 0)); then
    kill -STOP "${pids[server$leader]}"
    until_text "another leads while server $leader is frozen" "[^$leader]:4647" curl -s -m 1 "http://$net.$((leader % 3 + 1)):4646/v1/status/leader"
    sleep 2
    kill -CONT "${pids[server$leader]}"
  else
    end KILL "server$leader"
    until_text "and also after server $leader was killed" enough granted_since "$(grants)" || exit
    start "server$leader"
  fi
  until_text "it is back" ready on "$leader" steppe node status
done

touch "$work/stop"
expect "the history is linearizable" wait "$writer"
writer=
tail -n 1 "$work/history.log"

end TERM client4
start client4
until_text "the first session has outlived the leaders and its agent" "\"ID\":\"$keeper\"" api "session/renew/$keeper" -X PUT
until_text "and holds its lock" "\"Session\":\"$keeper\"" api kv/kept
end_test
