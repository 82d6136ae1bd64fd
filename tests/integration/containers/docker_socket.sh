#!/usr/bin/env bash
# The Docker socket of a task: what it shows to whom, what it refuses, stalled readers, and a restart of the agent.
. "$(dirname "$0")/../lib/container.sh"
mount -t tmpfs tmpfs /run || exit 1  # hides any daemon's socket
configure 'volumes { enabled = true }
  allow_socket_reads {
    job              = "shipper"
    other_namespaces = ["oth*"]
    logs             = true
  }'
start_node
steppe namespace apply other >/dev/null

# reader JOB HOST-PATH; ask JOB PATH [CURL-OPTION...] goes through the mount that the task has.
reader() { job "$1" "$(script "echo up; sleep 600; : $1-$$")
  volumes = [\"$2:/api.sock:ro\"]"; }
socket_of() { echo "/proc/$(pgrep -of "^sh -c .*: $1-$$\$")/root/api.sock"; }
ask() { curl -sSN -m 60 --unix-socket "$(socket_of "$1")" "http://docker/v1.45$2" "${@:3}"; }
query() { ask "$1" "$2" | jq -c "$3"; }
text() { ask "$@" | tr -d '\0-\11\13-\37'; }
jobs_seen() { query "$1" /containers/json 'map(.Labels["com.hashicorp.nomad.job_name"]) | sort'; }

reader proxy /var/run/docker.sock
driver=podman reader shipper /run/podman/podman.sock
job web "$(script 'echo first; until [ -e /go ]; do sleep 0.1; done; echo last >&2; exit 3 # marked')
  ports  = [\"http\"]
  labels = { role = \"\${NOMAD_JOB_NAME}\", \"com.hashicorp.nomad.job_name\" = \"forged\" }" 'env { KEY = "marked" }' 'network {
    port "http" { to = 80 }
  }'
space=other job noisy "$(script 'yes | head -c 9000000; echo done >&2; exec sleep 600')"
until_text "a grant shows other namespaces" '^\["noisy","proxy","shipper","web"\]$' jobs_seen shipper
web=/containers/t-$(alloc_of web); noisy=/containers/t-$(space=other alloc_of noisy)

expect_text "without one a task sees its own" '^\["proxy","shipper","web"\]$' jobs_seen proxy
expect_text "also by name" 'No such container' ask proxy "$noisy/json"
expect "nothing is made on the host" test ! -e /run/docker.sock -a ! -e /run/podman
expect_text "ping" '^Api-Version: 1.45' ask proxy /_ping -I
expect_text "info" '^3$' query proxy /info .ContainersRunning
expect_text "inspect has labels, address and ports" "^\[\"web\",\"172[0-9.]+\",\"$(port_of web)\"\]" query proxy "$web/json" \
  '[.Config.Labels.role, (.NetworkSettings | .Networks.bridge.IPAddress, .Ports["80/tcp"][0].HostPort)]'
no_match "but no environment or arguments" marked <(ask proxy "$web/json"; ask proxy /containers/json)
expect_text "stats" '^true$' query proxy "$web/stats?stream=0&one-shot=1" '.memory_stats.usage > 0 and (.networks | has("eth0"))'

expect_text "a write is refused by name" 'POST /containers/create is not served' ask proxy /containers/create -d '{}'
until_text "a job reads its own logs" '^up$' text proxy "/containers/t-$(alloc_of proxy)/logs?stdout=1"
expect_text "but not another's" 'need allow_socket_reads' ask proxy "$web/logs?stdout=1"
expect_text "a long request is refused" '431$' ask proxy "/info?$(printf %020000d 0)" -w '%{http_code}'
until_text "the task has an event" 'refused: POST /containers/create' events_of proxy
expect_text "and only one" '^1$' grep -c refused <(events_of proxy)

# Each of these readers is owed 180 MB.
until_text "a grant gives other jobs' logs" '^done$' text shipper "$noisy/logs?stderr=1"
memory_kib() { awk '/^RssAnon/ {print $2}' "/proc/$agent_pid/status"; }
before=$(memory_kib)
python3 -u - "$(socket_of shipper)" "$noisy" >"$work/stalled" <<'PYTHON' &
import signal, socket, sys
readers = [socket.socket(socket.AF_UNIX) for _ in range(40)]
for reader in readers:
    reader.connect(sys.argv[1])
    reader.sendall(f"GET {sys.argv[2]}/logs?stdout=1&timestamps=1&follow=1 HTTP/1.1\r\nHost: d\r\n\r\n".encode())
    reader.recv(4096, socket.MSG_WAITALL)
print("stalled")
signal.pause()
PYTHON
started+=($!)
until_text "40 readers stall" stalled cat "$work/stalled"
until_text "others are served" 'Z first$' text shipper "$web/logs?stdout=1&timestamps=1"
expect "and they cost under 32 MiB" test $(($(memory_kib) - before)) -lt 32768

kill_agent
jobs_seen proxy >"$work/waited" 2>&1 &
waiting=$!
start_node
wait $waiting
expect_text "a request waits for the next agent, and gets the whole list" '^\["proxy","shipper","web"\]$' cat "$work/waited"

ask proxy '/events?since=1' >"$work/events" 2>/dev/null &
ask shipper "$web/logs?stdout=1&stderr=1&follow=1" >"$work/followed" &
follower=$!
until_text "a follower gets what is there" first grep -ao first "$work/followed"
inside web touch /go
expect "its stream ends with the container" wait $follower
expect "after the last line" grep -aq last "$work/followed"
until_text "the exit is an event" '"Action":"die".*"exitCode":"3"' cat "$work/events"
no_match "events of other namespaces are hidden" noisy "$work/events"
expect_text "the container is listed as exited" 'Exited \(3\)' ask proxy '/containers/json?all=1'

expect "the task restarts" steppe alloc restart "$(alloc_of proxy)"
until_text "with a socket again" '^\["proxy","shipper"\]$' jobs_seen proxy

python3 -c 'import socket; socket.socket(socket.AF_UNIX).bind("/run/docker.sock")'
reader daemon /run/docker.sock
prints "a task starts beside a daemon" daemon '^up$'
expect "and gets the daemon's socket" test "$(socket_of daemon)" -ef /run/docker.sock
expect "the agent stops though streams are open" stop_agent
end_test
