#!/usr/bin/env bash
# A dead host's instances are withdrawn early, while a restart of an agent withdraws nothing and fails no watch.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
server_settings='heartbeat_grace = "10m"'
form_cluster s1 c1
offers() { printf 'network {\nport "p" {}\n}\nservice {\nname = "%s"\nport = "p"\n}\n' "$1"; }
nodes_of() { query "service/$1?provider=all" 'map(.Address) | sort | join(" ")'; }
keeper web '' "count = 2
constraint { distinct_hosts = true }
$(offers web)"
until_text "a service runs on both hosts" '^10.96.0.1 10.96.0.11$' nodes_of web
close_node s1
keeper db '' "$(offers db)"
until_text "and another on one" '^10.96.0.11$' nodes_of db

consul() { on c1 curl -sS -o /dev/null -H "X-Consul-Token: $NOMAD_TOKEN" "127.0.0.1:8500/v1/$1" "${@:2}"; }
# watch_twice PATH: prints the status of a watch, and that of the request which follows the agent's end.
watch_twice() {
  consul "$1?index=$(consul "$1" -w '%header{x-consul-index}')" -w '%{http_code} '
  until [ -e stopped ]; do sleep 0.1; done
  consul "$1" -w '%{http_code}\n'
}
must consul kv/key -f -X PUT -d value
watch_twice health/service/web >service.watch 2>&1 &
watch_twice kv/key >key.watch 2>&1 &
both_wait() { [ "$(pgrep -fc '^curl.*index=')" = 2 ]; }
await both_wait
sleep 1
stop_agent_on c1
touch stopped
await grep -q 'nodes are silent' s1/agent.log
sleep 3
expect_text "a silent agent's instances stay" '^10.96.0.1 10.96.0.11$' nodes_of web
start_agent_on c1
for kind in service key; do until_text "the watcher of a $kind sees no error" '^200 200$' cat $kind.watch; done

power_off c1
until_text "a dead host's instance is withdrawn" '^10.96.0.1$' nodes_of web
expect "before its node is down" node_is c1 ready
expect_text "a service's last instance stays" '^10.96.0.11$' nodes_of db
power_on c1
until_text "the instance returns with its host" '^10.96.0.1 10.96.0.11$' nodes_of web
end_test
