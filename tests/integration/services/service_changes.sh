#!/usr/bin/env bash
# (long) Checks that are redirected, restarts of listed tasks, a watch that hangs up, and a name server that fails.
# shellcheck disable=SC2016 # tasks expand these
. "$(dirname "$0")/../lib/service.sh"
# name_server ADDRESS RCODE
name_server() {
  python3 -c 'import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind((sys.argv[1], 53))
while True:
    query, peer = s.recvfrom(512)
    s.sendto(query[:2] + bytes([0x81, 0x80 | int(sys.argv[2])]) + query[4:], peer)' "$@" &
  started+=($!)
}
name_server 127.0.0.3 2
name_server 127.0.0.4 3
printf 'nameserver 127.0.0.3\nnameserver 127.0.0.4\n' >"$work/resolv.conf"
configure
start_node
until_text "after SERVFAIL the next name server is asked" 'status: NXDOMAIN' dig nothing.example.org

# httpd redirects /NAME to /NAME/, which is a 404 without an index.html.
checked() {
  printf 'service {\nname = "%s"\nport = "http"\ncheck {\ntype = "http"\npath = "/%s"\ninterval = "1s"\ntimeout = "5s"\n}\n}\n' "$1" "$1"
}
job pages "$(script 'mkdir -p /w/good /w/bad; echo >/w/good/index.html; exec httpd -f -h /w')
  ports = [\"http\"]" 'kill_timeout = "100ms"' "network {
    port \"http\" { to = 80 }
  }
  shutdown_delay = \"5s\"
  $(checked good)
  $(checked bad)"
until_text "a redirect to a page that is there passes" '^1$' healthy_instances good
until_text "one to a missing page fails" '404 Not Found' steppe alloc checks "$(alloc_of pages)"
expect_text "and that instance is not healthy" '^0$' healthy_instances bad

listed() { get "$consul_api/v1/catalog/service/$1" | jq length; }
restart_steps() { events_of pages | cut -d: -f1 | grep -E 'shutdown delay|Restart Signaled' | paste -sd,; }
steppe alloc restart "$(alloc_of pages)" >/dev/null &
restart=$!
until_text "alloc restart withdraws the group's services" '^0$' listed good
expect "and ends well" wait "$restart"
until_text "the delay came before the restart" 'shutdown delay,Restart Signaled$' restart_steps
until_text "the service is back" '^1$' healthy_instances good

job member "$(script 'echo "peers: $(cat /local/peers)"; exec sleep 1000')" 'kill_timeout = "100ms"
  service { name = "member" }
  template {
    data        = "{{ len (service \"member\") }}"
    destination = "local/peers"
    splay       = "1ms"
  }'
prints "a task that lists its own service starts with itself in the list" member '^peers: 1$'
sleep 3
expect_text "and has been restarted once" '^1$' jq '.[0].TaskStates.t.Restarts' <(allocs_of member)

open_watches() { ss -Htn state established state close-wait 'sport = :8500' | wc -l; }
exits "a watch of a missing key waits" 28 curl -s -m 1 "$consul_api/v1/kv/none?index=999999&wait=5m"
until_text "and ends with its connection" '^0$' open_watches
for name in pages member; do steppe job stop -detach -no-shutdown-delay $name >/dev/null; done
for name in pages member; do until_text "$name stops" '^complete$' status_of $name; done
end_test
