#!/usr/bin/env bash
# A node that is configured as a machine is: one rule for host paths, a view of its root, a full disk, and IPv6 from nearby.
# shellcheck disable=SC2016 # scripts for containers
. "$(dirname "$0")/../lib/container.sh"
mkdir "$work/disk"
mke2fs -q -t ext4 -m 0 "$work/disk.img" 200M >/dev/null
mount -o loop "$work/disk.img" "$work/disk" || skip_test "no loop device"
data=$work/disk/data
host=$work/disk/host
configure "allow_privileged = true
  host_path_root = \"$host\"
  volumes { enabled = true }" 'host_volume "notes" { path = "/srv/steppe-notes" }'
start_open_node() { start_agent -server -client -data-dir "$data" -bind "$1" -config "$work/agent.hcl"; }
printf 'advertise { http = "%s", rpc = "%s", serf = "%s" }\n' $node_ip $node_ip $node_ip >>"$work/agent.hcl"
start_open_node 0.0.0.0

# ---- Host paths
job both "$(script 'echo same >/volume/note; cat /bind/note; grep -c BEGIN /certs/ca-certificates.crt; touch /certs/new 2>&1; sleep 600')
  volumes = [\"/srv/steppe-notes:/bind\", \"/etc/ssl/certs:/certs\"]" \
  $'volume_mount {\nvolume = "notes"\ndestination = "/volume"\n}' $'volume "notes" {\ntype = "host"\nsource = "notes"\n}'
prints "a bind and a host_volume of one path are one directory" both '^same$'
expect_text "which lies below the root of host paths" '^same$' cat "$host/srv/steppe-notes/note"
prints "certificates are the node's own" both '^[1-9][0-9]+$'
prints "and read-only" both 'Read-only'

job file "$(script true)
  volumes = [\"/opt/missing.conf:/etc/passwd\"]"
fails "a missing path is not made a directory for a file" file 'missing.conf does not exist'
exits "and nothing is left there" 1 test -e "$host/opt/missing.conf"

job view "$(script "cat /host/srv/steppe-notes/note; ls /host$data 2>&1; touch /host/srv/new 2>&1; sleep 600")
  volumes = [\"/:/host:ro,rslave\"]"
prints "a view of the root has the host paths" view '^same$'
prints "but not the agent's data" view 'No such file'
prints "and is read-only" view 'Read-only'

# ---- A full disk
full() { steppe node status -self -json | jq -r '.Attributes["unique.storage.full"] // "room"'; }
fill() { fallocate -l $(($(df --output=avail -k "$host" | tail -n 1) - 5000))KiB "$host/srv/steppe-notes/large"; }
job greedy "$(script 'dd if=/dev/zero of=/debug.log bs=1M count=40; echo written; sleep 600')" 'logs { max_files = 1 }' 'ephemeral_disk { size = 20 }'
prints "a container writes to its layer" greedy '^written$'
fill
fails "which counts when the disk runs short" greedy 'uses 4. MiB of its 20 MiB'
until_text "its space comes back" '^room$' full
expect_text "its neighbour is unharmed" '^running$' status_of both

rm "$host/srv/steppe-notes/large"
fallocate -l $(($(df --output=avail -k "$host" | tail -n 1) - $(df --output=size -k "$host" | tail -n 1) / 10))KiB "$host/srv/steppe-notes/large"
until_text "health warns before the disk is full" 'node-filling.*host path /srv/steppe-notes' eval 'steppe health -json | jq -c .; true'
rm "$host/srv/steppe-notes/large"
fill
until_text "a volume that fills the disk is named" 'largest users are host path /srv/steppe-notes [^,]*, container images [^,]*$' full
job late "$(script 'echo placed')"
until_text "the node takes no new work" 'Placement Failure' steppe job status late
rm "$host/srv/steppe-notes/large"
prints "until it has room" late '^placed$'

# ---- IPv6
outside ip addr add 2001:db8::2/128 dev far0 nodad
ip route add 2001:db8::2 via fd99::2
status_from() { outside curl -s -m 3 -o /dev/null -w '%{http_code}\n' --interface "$1" "http://[fd99::1]:${STEPPE_ADDR##*:}/v1/regions" || true; }
until_text "0.0.0.0 answers a neighbour by IPv6" '^200$' status_from fd99::2
expect_text "but not a far host, without ACLs" '^000$' status_from 2001:db8::2
kill_agent
start_open_node ::
until_text ":: answers it" '^200$' status_from 2001:db8::2
kill_agent
"$bin/steppe" agent -http-port "$port" -server -acl-enabled -data-dir "$work/guarded" -bind 0.0.0.0 -config "$work/agent.hcl" >>"$work/agent.log" 2>&1 &
agent_pid=$!
until_text "and so does 0.0.0.0 with ACLs" '^200$' status_from 2001:db8::2
end_test
