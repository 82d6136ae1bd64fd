#!/usr/bin/env bash
# What a container sees, for a table of jobs, must be what it sees on Nomad with dockerd, but for the differences of
# decision 0053. With --record the same jobs run there, and their output is written to tests/data/container_probe.txt.
recorded=/src/tests/data/container_probe.txt
if [ "${1:-}" = --record ]; then . "$(dirname "$0")/../lib/container_peers.sh"; else . "$(dirname "$0")/../lib/container.sh"; fi
python3 /src/tests/integration/programs/odd_images.py "$storage" /nowhere || exit 1
if [ "${1:-}" = --record ]; then start_dockerd; start_nomad; else configure; start_node; fi

user='id; echo home $HOME; pwd; umask; grep -E "^(Cap|NoNewPrivs|Seccomp:|SigIgn|SigBlk)" /proc/self/status; echo reopened >>/dev/stdout'
mounts='while read -r _ at type options _; do echo $at $type $(echo $options | tr , "\n" | grep -xE "r[ow]|no(suid|dev|exec)|size=(65536|1024|131072)k"); done </proc/mounts | sort'
names='echo host $(hostname) $HOSTNAME $(cat /etc/hostname); cat /etc/hosts; grep "^[a-z]" /etc/resolv.conf'
links='ip -o -4 addr | awk "{print \$2, \$4}"; ip route | grep default; cat /proc/sys/net/ipv4/ip_unprivileged_port_start /proc/sys/net/ipv4/ping_group_range'
ports='env | grep -E "^NOMAD_.*(PORT|ADDR|IP|INTERFACE)" | sort'
rows=()
# row NAME CONFIG [TASK [GROUP]]. One after the other: addresses are given in turn.
row() { rows+=("$1"); job "$@"; until_text "$1 has run" '^(complete|failed)$' status_of "$1" >/dev/null; }

row root "$(script "$user; echo pid \$\$; ulimit -c; readlink /proc/self/fd/0; ls -a / | tr '\n' ' '")"
row image-user "$(image=odd/user:1 script "$user; stat -c '%n %u %g %a' /volume /made/here /tmp /set-id; stat -c '%n %u %Y' /volume/seed; /capable/grep CapEff /proc/self/status")"
row number "$(script "$user")" 'user = "4242"'
row user-and-group "$(script "$user")
  group_add = [\"video\", \"77\"]" 'user = "app:nginx"'
row no-capabilities "$(script "$user")
  cap_drop     = [\"all\"]
  cap_add      = [\"chown\"]
  security_opt = [\"no-new-privileges\"]"
row image-command 'image = "odd/user:1"' 'env { BOTH = "job" }'
row entrypoint 'image = "odd/user:1"
  entrypoint = ["echo", "only"]'
row command 'image = "odd/user:1"
  command  = "sh"
  args     = ["-c", "echo $ENTRY; pwd"]
  work_dir = "/tmp"'
row mounts "$(script "$mounts; ls /dev | tr '\n' ' '; touch /dev/own && echo /dev is writable")"
row storage "$(image=odd/hidden:1 script "$mounts | grep -E '^/( |dev/shm|tmp|site|etc/[hr])'; find /d /o /lib -type f | sort; cat /site /etc/passwd | head -n 1")
  readonly_rootfs = true
  shm_size        = 134217728
  volumes         = [\"local/site:/site:ro\"]
  mount {
    type   = \"tmpfs\"
    target = \"/tmp\"
    tmpfs_options { size = 1048576 }
  }" 'template {
  data        = "one file\n"
  destination = "local/site"
}'
row limits "$(script 'ulimit -n; ulimit -Hn; cat /proc/sys/net/core/somaxconn /proc/self/oom_score_adj; echo pid $PPID; mv /etc /moved 2>&1 | wc -l')
  ulimit        = { nofile = \"2048:4096\" }
  sysctl        = { \"net.core.somaxconn\" = \"777\" }
  oom_score_adj = 200"
row default-bridge "$(image=odd/user:1 script "$names; $links; $ports")
  ports = [\"http\"]" '' 'network {
  port "http" {
    static = 8001
    to     = 80
  }
}'
row names "$(script "$names")
  hostname           = \"shop\"
  extra_hosts        = [\"db:10.99.0.7\"]
  dns_servers        = [\"10.99.0.53\"]
  dns_search_domains = [\"shop.example.org\"]
  dns_options        = [\"ndots:2\"]"
row group-bridge "$(script "$names; $links; $ports")" '' 'network {
  mode = "bridge"
  port "http" {
    static = 8002
    to     = 80
  }
}'
row host "$(script "$names; $ports")
  network_mode = \"host\"" '' 'network {
  port "http" { static = 8003 }
}'
row port-map "$(script "$ports")
  port_map { http = 80 }" 'resources {
  network {
    port "http" { static = 8004 }
  }
}'
for name in signal own-signal; do
  rows+=("$name")
  job $name "$(image=odd/user:1 script 'for s in TERM INT QUIT USR1; do trap "echo got $s; exit" $s; done; echo up; sleep 1000 & wait')" \
    "$([ $name = signal ] || echo 'kill_signal = "SIGUSR1"')"
  prints "$name is up" $name '^up' >/dev/null
  steppe job stop -detach $name >/dev/null; prints "$name has ended" $name '^got' >/dev/null
done

# Without what differs from run to run, and values that are the host's: its file systems, cgroups and masked files.
for name in "${rows[@]}"; do
  { log_of "$name"; errors_of "$name"; events_of "$name" | grep Failure; } | if [ "$name" = image-command ]; then
    sed -E 's/^(NOMAD_[A-Z_]*(ID|LIMIT))=.*/\1/' | sort
  else cat; fi | sed -E "s/\b[0-9a-f]{12}\b/ID/g; s/\b172\.(17|26)\.([0-9]+)\.([2-9]|[1-9][0-9]+)\b/172.\1.\2.N/g; s/ *$//
    /^(#|$)/d; \,^/(sys/fs/cgroup|proc/[^ ]|sys/devices),d; s,^(/(alloc|local|site|etc/[^ ]*)) [^ ]* (r[ow]).*,\1 \3,; s/^/$name: /"
  echo
done | sed '/^$/d' >"$work/seen"
if [ "${1:-}" = --record ]; then
  { echo "# $("$nomad" version | head -n 1), $(dockerd --version | cut -d, -f1)"; cat "$work/seen"; } >"$recorded"
  stop_peers
else
  diff <(sed 1d "$recorded") "$work/seen" | grep '^[<>]' >"$work/differences"
  expect "$(wc -l <"$work/seen") lines of ${#rows[@]} jobs differ from Nomad's only as decision 0053 says" \
    diff <(sed -n 's/^    \([<>] \)/\1/p' /src/tools/decisions/0053-*.md) "$work/differences"
fi
end_test
