#!/usr/bin/env bash
# (long) A share that hangs and a name server that is silent cost only the tasks that use them. A node's own disk stops new work.
[ -c /dev/fuse ] || { echo "SKIPPED: there is no /dev/fuse"; exit 0; }
# shellcheck source=tests/integration/lib/container.sh
. /src/tests/integration/lib/container.sh

# share DIRECTORY: sets share_pid.
share() {
  mkdir -p "$1"
  python3 /src/tests/integration/programs/share.py "$1" &
  share_pid=$!; started+=("$share_pid")
  until_text "a share is at $1" "^share $1 " cat /proc/self/mounts >/dev/null
}
silent='import socket, time; s = socket.socket(2, 2); s.bind(("10.99.0.2", 53)); time.sleep(3600)'
nsenter --net="/proc/$neighbour/ns/net" python3 -c "$silent" &
started+=($!)

count_of() { allocs_of "$1" | jq --arg status "$2" 'map(select(.ClientStatus == $status)) | length'; }
events_with() { events_of "$1" | grep -Ec -- "$2"; }
client_health() { curl -s "$STEPPE_ADDR/v1/agent/health" | jq -c .client; }

# Starts, renders, shows logs and stops. The times are printed; each step has to end while all else still hangs.
unrelated() {
  local from=$EPOCHREALTIME
  job "$1" "$(script 'cat /local/word; exec sleep 1000')" 'kill_timeout = "100ms"
    template {
      data        = "{{ with nomadVar \"nomad/jobs\" }}{{ .word }}{{ end }}"
      destination = "local/word"
    }'
  prints "$1: a job starts, renders and shows its log" "$1" '^hello$'
  steppe job stop -detach "$1" >/dev/null
  until_text "$1: and stops" '^complete$' status_of "$1"
  awk -v from="$from" -v to="$EPOCHREALTIME" -v name="$1" 'BEGIN { printf "        %s took %.1f s\n", name, to - from }'
}

share "$work/share"
configure 'volumes { enabled = true }' "host_volume \"share\" { path = \"$work/share\" }"
start_node
steppe var put nomad/jobs word=hello >/dev/null
unrelated first
unrelated usual

kill -STOP "$share_pid"
job mounts "$(script 'echo mounted; exec sleep 1000')" 'kill_timeout = "100ms"
  volume_mount {
    volume      = "share"
    destination = "/share"
  }' 'count = 8
  volume "share" {
    type   = "host"
    source = "share"
  }'
job binds "$(script 'echo bound')
  volumes = [\"$work/share:/share\"]"
checks=$(for n in $(seq 8); do
  printf 'service {\nname = "far-%s"\nprovider = "nomad"\nport = "p"\naddress = "far-%s.example.org"\n' "$n" "$n"
  printf 'check {\ntype = "tcp"\ninterval = "1s"\ntimeout = "20s"\n}\n}\n'
done)
job checks "$(script 'exec sleep 1000')" 'kill_timeout = "100ms"' "network {
    port \"p\" {}
  }
  $checks"
until_text "each task on the share has an event" '^8$' events_with mounts 'does not answer'
until_text "a bind of it too" 'may not answer' events_of binds
until_text "the checks' task runs" '^running$' status_of checks
until_text "their questions wait at the name server" '^UNCONN +[1-9]' outside ss -Huln
unrelated beside
expect_text "the node is healthy" '"ok":true' client_health

steppe job stop -detach binds >/dev/null
until_text "a task that waits for the share can be stopped" '^complete$' status_of binds
expect "the agent stops" stop_agent
start_node
unrelated restarted
kill -CONT "$share_pid"
until_text "all eight start when the share is back" '^8$' count_of mounts running
for name in mounts checks; do steppe job stop -detach "$name" >/dev/null; done
until_text "and stop" '^8$' count_of mounts complete

share "$data/alloc"
kill -STOP "$share_pid"
until_text "a node whose own disk hangs says so" "disk does not answer" client_health
until_text "and tells the servers" 'steppe.disk.unresponsive' steppe node status -self -verbose
write_job later "$(script 'echo later')"
expect_text "it gets no new work" "node's disk does not answer" steppe job plan "$work/later.hcl"
kill -CONT "$share_pid"
until_text "the node notices that its disk is back" '"ok":true' client_health
# The node now knows the share as a disk of its own, and would miss it.
umount -l "$data/alloc"
rm -f "$data/client/other_disks"
job later "$(script 'echo later')"
prints "until the disk answers again" later '^later$'
end_test
