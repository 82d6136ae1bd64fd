#!/usr/bin/env bash
# (long) The DNS process on awkward hosts: under a filter of system calls, and behind a router with only a link-local address.
# One that cannot start, or keeps crashing, is named by the log, a condition and the task's events.
# shellcheck disable=SC2034 # lib/site.sh reads the settings
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh

# restart_with ERRNO: the agent runs under a filter that answers Landlock's first call so.
restart_with() {
  stop_agent_on s1
  on s1 setsid -f /src/tests/integration/programs/without_landlock.py "$1" "$bin/steppe" agent -config "$work/s1/config" \
    >>s1/agent.log 2>&1 </dev/null
  await steppe node status -self
  await node_is s1 ready
}
resolve() { on s1 dig +short +time=1 +tries=1 -p 8600 @127.0.0.1 s1.node.consul; }
dns_pid() { on s1 pgrep -nx steppe-dns; }
is_replaced() { resolve && [ "$(dns_pid)" != "$1" ]; }

ip address add fe80::53/64 dev lan nodad
dnsmasq -d -C /dev/null -R -i lan -A /printer.example/192.0.2.9 2>dns.log &
disown
echo 'nameserver fe80::53%eth0' >resolv.conf

form_cluster s1
restart_with EINVAL
submit app exec "$(shell 'exec sleep 600')"
until_text "the task says that it cannot resolve services" "DNS process does not run: landlock ruleset" \
  query job/app/allocations '.[].TaskStates[].Events[].DisplayMessage'
until_text "the node has a condition" 'landlock ruleset: Invalid argument' steppe health
expect_text "and the log has the reason" 'DNS process has failed.*landlock ruleset' cat s1/agent.log

restart_with EPERM
until_text "under a filter that does not know Landlock, names resolve" '^10.96.0.1$' resolve
await not eval 'steppe health | grep dns-failing'

submit asker docker "$(container 'exec sleep 1000')"
await runs_on asker s1
until_text "a container finds a name of the router's" '192\.0\.2\.9' in_task asker 'nslookup -type=a printer.example'

for _ in 1 2 3; do
  pid=$(dns_pid)
  on s1 kill -SEGV "$pid"
  await is_replaced "$pid"
done
until_text "a process that keeps crashing is a condition too" 'keeps failing.*signal 11' steppe health
end_test
