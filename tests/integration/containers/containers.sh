#!/usr/bin/env bash
# Container jobs as people write them: ports, logs, exec, signals, volumes, what a node must allow, and a new agent.
images="busybox nginx redis game"
. "$(dirname "$0")/../lib/container.sh"
configure
start_node

job web 'image = "nginx"
  ports = ["http"]' '' 'network {
  port "http" { to = 80 }
}'
until_text "nginx runs" '^running$' status_of web || events_of web
http=$(port_of web)
until_text "it answers on its mapped port" 'Welcome to nginx' get "http://$node_ip:$http/"
expect_text "also to a neighbour" 'Welcome to nginx' outside curl -s -m 5 "http://$node_ip:$http/"
prints "its log, a link to /dev/stdout, has the neighbour's address" web '^10\.99\.0\.2 .*GET / '
expect_text "alloc exec runs in the image" '^Welcome to nginx' inside web cat /usr/share/nginx/html/index.html
expect "a signal is sent" steppe alloc signal -s SIGHUP "$(alloc_of web)"
until_text "and arrives" 'SIGHUP.*reconfiguring' errors_of web
expect_text "it has statistics" '"RSS":[1-9]' curl -s "$STEPPE_ADDR/v1/client/allocation/$(alloc_of web)/stats"
master=$(pgrep --ns $$ --nslist user -f '^nginx: master' | while read -r pid; do grep -lsa "$(alloc_of web)" /proc/"$pid"/mountinfo; done)
kill_agent
expect_text "it answers while there is no agent" 'Welcome to nginx' get "http://$node_ip:$http/"
start_node
until_text "the next agent takes it over" '^Welcome to nginx' inside web cat /usr/share/nginx/html/index.html
expect "as the same process" test -e "$master"
expect_text "with its port" 'Welcome to nginx' get "http://$node_ip:$http/"
stopped=$(alloc_of web)
steppe job stop -detach web >/dev/null
until_text "the image's stop signal ends it" 'SIGQUIT.*shutting down' errors_of web
until_text "its writable layer is removed" '^0$' sh -c "ls '$data/containers/roots' | grep -c $stopped"
until_text "and its port" '^0$' sh -c "nft list table inet steppe | grep -c $http"

# The file that Nomad's own command writes, where there is one.
nomad=${STEPPE_NOMAD:-/cache/nomad}
if [ -x "$nomad" ]; then
  (cd "$work" && CHECKPOINT_DISABLE=1 "$nomad" job init -short >/dev/null) && steppe job run -detach "$work/example.nomad.hcl" >"$work/example.out" 2>&1
  no_match "the example of nomad job init -short is taken without a warning" -i 'warning\|error' "$work/example.out"
else
  echo "SKIPPED the example of nomad job init -short: no program at STEPPE_NOMAD or /cache/nomad; a job like it runs"
  job example 'image = "redis:7"
    ports = ["db"]' '' 'network {
    port "db" { to = 6379 }
  }'
fi
until_text "redis runs" '^running$' status_of example || events_of example
until_text "and answers" '^\+PONG' sh -c "printf 'PING\r\nQUIT\r\n' | busybox nc $node_ip $(port_of example)"

sed '/^    service {/,/^    }/d' /src/tests/data/web-game.nomad.hcl >"$work/web-game.hcl"
expect "web-game is taken" steppe job run -detach "$work/web-game.hcl"
until_text "and answers on port 80" 'Welcome to nginx' get "http://$node_ip/" || events_of web-game

job code "$(script 'exit 7')"
fails "an exit code is reported" code 'Exit Code: 7'
job missing 'image = "busybox:1"
  command = "nothing"'
fails "a command that the image lacks is named" missing 'Driver Failure: .*nothing'
job stranger "$(script id)" 'user = "stranger"'
fails "so is a user" stranger '"stranger" is not in the image.s /etc/passwd'
job init "$(script 'echo pid $$; sleep 0.1 & exit 0')
  init = true"
prints "init = true is PID 1" init '^pid 2$'
driver=podman job keep "$(script 'id -u; id -g')
  userns = \"keep-id:uid=1000,gid=1000\""
prints "podman's spellings work" keep '^1000$'

volume='mount {
  source = "notes"
  target = "/notes"
}'
job write "$(script 'echo kept >/notes/a; echo done')
  $volume"
prints "a named volume is written" write '^done$'
job read "$(script 'cat /notes/a')
  $volume"
prints "and read by another job" read '^kept$'
steppe namespace apply other >/dev/null
space=other job peek "$(script 'echo "files: [$(ls /notes)]"')
  $volume"
space=other prints "but not from another namespace" peek '^files: \[\]$'

job escape "$(script true)
  volumes = [\"local/out:/out\"]" '' 'task "before" {
  driver = "docker"
  lifecycle { hook = "prestart" }
  config {
    image   = "busybox:1"
    args    = ["ln", "-s", "/etc", "/t/out"]
    volumes = ["../t/local:/t"]
  }
}'
fails "a link that a task has made does not lead a bind to the host" escape 'Driver Failure: .*mount local/out at /out'

# deny NAME CONFIG PATTERN
deny() { job "$1" "$(script true)
  $2"; fails "$1 is refused until the node allows it" "$1" "$3"; }
deny privileged 'privileged = true' 'allow_privileged = true'
deny host-pid 'pid_mode = "host"' 'allow_privileged = true'
deny host-ipc 'ipc_mode = "host"' 'allow_privileged = true'
deny unconfined 'security_opt = ["seccomp=unconfined"]' 'allow_privileged = true'
deny kernel-log 'devices = [{ host_path = "/dev/kmsg" }]' 'allow_privileged = true'
deny net-admin 'cap_add = ["net_admin"]' 'allow_caps'
deny host-bind "volumes = [\"$work/shelf:/shelf\"]" 'volumes \{ enabled = true \}'
deny climb 'volumes = ["../../..:/shelf"]' 'volumes \{ enabled = true \}'
deny host-sysctl 'sysctl = { "kernel.panic" = "1" }' 'does not belong to a namespace'
write_job tty "$(script true)
  mac_address = \"02:00:00:00:00:01\""
expect_text "a key that cannot work is refused by job validate" '"mac_address": is not supported' steppe job validate "$work/tty.hcl"

stop_agent
configure 'allow_privileged = true
  allow_caps = ["all"]
  volumes { enabled = true }'
start_node
job bind "$(script 'echo shelved >/shelf/a; ip link add extra type bridge && echo done')
  volumes = [\"$work/shelf:/shelf\"]
  cap_add = [\"net_admin\"]"
prints "allowed, a capability is added" bind '^done$'
expect_text "and a host path is made and bound" '^shelved$' cat "$work/shelf/a"
job all "$(script 'mount -t tmpfs tmpfs /tmp && ls /dev/kmsg')
  privileged = true"
prints "a privileged container mounts, and has the host's devices" all '^/dev/kmsg$'
job driver-config "$(script 'grep " /scratch " /proc/mounts')
  mount {
    source = \"scratch\"
    target = \"/scratch\"
    volume_options {
      driver_config {
        options = { type = \"tmpfs\", device = \"tmpfs\", o = \"size=1m\" }
      }
    }
  }"
prints "a volume's driver_config mounts" driver-config ' tmpfs .*size=1024k'

# As on a machine, but for the disk: this one is memory.
stop_agent
configure "host_path_root = \"$work/host\"
  volumes { enabled = true }"
start_node
job memory "$(script true)
  volumes = [\"/opt/data:/data\"]"
fails "a host path is never mapped into memory" memory 'is in memory, so the data would not survive'
job socket "$(script true)
  volumes = [\"/var/run/dbus:/var/run/dbus\"]"
fails "one that cannot persist is refused with the reason" socket 'keeps nothing there across a reboot'
end_test
