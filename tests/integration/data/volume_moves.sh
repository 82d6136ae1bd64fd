#!/usr/bin/env bash
# Named and dynamic volumes leave a node with their job, and keep every write through restores and power cuts.
. "$(dirname "$0")/../lib/site.sh"
server_settings=$short_heartbeats
client_settings='host_volume "all" { path = "/srv" }'
form_cluster s1 c1 c2
mkdir gate

# The task notes its starts and ends. As it ends, it changes a file without a new size or time, and waits for the gate.
cat >gate/task <<'SH'
finish() {
  while [ -e /gate/closed ]; do sleep 0.1; done
  for volume in /dynamic /named; do
    echo end >>$volume/rows
    printf %s "$NOMAD_ALLOC_ID" | dd of=$volume/pages bs=1k seek=700 conv=notrunc
    touch -t 202001010000 $volume/pages
    md5sum $volume/pages >$volume/sum
  done
  exit
}
trap finish TERM INT
for volume in /dynamic /named; do
  [ -e $volume/pages ] || { head -c 3000000 /dev/urandom >$volume/pages; touch -t 202001010000 $volume/pages; }
  echo "$NODE" >>$volume/rows
done
touch /local/up /extra/file
sleep 9999 &
wait
SH
cat >db.hcl <<HCL
job "db" {
  meta { steppe_cache = "/srv/extra" }
  group "g" {
    volume "v" {
      type   = "host"
      source = "pg"
      sticky = true
    }
    task "t" {
      driver       = "docker"
      kill_timeout = "30s"
      env { NODE = "\${node.unique.name}" }
      config {
        image   = "busybox"
        args    = ["sh", "/gate/task"]
        volumes = ["$work/gate:/gate:ro", "/srv/extra:/extra"]
        mount {
          source = "files"
          target = "/named"
        }
      }
      volume_mount {
        volume      = "v"
        destination = "/dynamic"
      }
      resources { memory = 64 }
    }
  }
}
HCL

create_volume() { printf 'type = "host"\nname = "%s"\nnode_id = "%s"\n%s\n' "$1" "$(node_id "$2")" "${3:-}" | steppe volume create -; }
# volume_field NAME HOST FIELD
volume_field() { query "volume/host/$(query "volumes?type=host&node_id=$(node_id "$2")" ".[] | select(.Name == \"$1\").ID")" ".$3"; }
states() { query 'volumes?type=host' "map(select(.Name == \"$1\").State) | sort | join(\" \")"; }
named=/var/lib/steppe/containers/volumes/default/files
up_on() { runs_on db "$1" && in_task db 'test -e /local/up'; }
rows() { in_task db 'md5sum -sc /dynamic/sum /named/sum && cmp /dynamic/rows /named/rows && xargs </named/rows'; }
drain() { timeout 120 "$bin/steppe" node drain -enable -yes -move-data "${@:2}" "$(node_id "$1")"; }
# drain_until_stopping HOST: returns when the first copy is done, and the task waits for the gate.
drain_until_stopping() { touch gate/closed; must drain "$1" -detach; await is_stopping "$1"; }
# A node's report of an unfinished copy can reach the servers after its deletion. Health then advises to repeat the drain.
is_stopping() {
  runs_on db && return
  steppe health | tee health
  ! grep -q 'has a named volume files already' health || drain "$1" -detach
  false
}

must steppe node eligibility -disable "$(node_id s1)"
must create_volume small s1 'capacity_min = "16MiB"'
on s1 dd if=/dev/urandom "of=$(volume_field small s1 HostPath)/filler" bs=4k 2>/dev/null
must create_volume pg c1
must steppe job run -detach db.hcl
await up_on c1
first=$(live db ID)

tar -cf some.tar db.hcl
expect_text "nothing is imported above a path in use" "allocation ${first:0:8} uses" steppe volume import -node c1 -replace all some.tar

add_endless_path c1 $named
expect_text "a file that cannot be copied fails the drain" 'Volume files: not moved.*too long' drain c1
expect "before the job is stopped" test "$(live db ID)" = "$first"
must on c1 rm -r $named/endless

drain_until_stopping c1
expect "the files were copied while the job ran" on c2 test -s $named/pages
power_off c2
rm gate/closed
until_text "a move fails when its target loses power" 'could not move volume.*the new node is down' api 'conditions?pending=true'
await up_on c1
expect_text "the job runs on its old copies" '^c1 end c1$' rows
power_on c2
until_text "the unfinished copies are deleted" '^ready$' states pg
await on c2 test ! -e $named
until_text "and the servers know that" '^false$' query "node/$(node_id c2)" '.Attributes | has("unique.storage.copy.default/files")'

must steppe operator snapshot save before.snap
drain_until_stopping c1
must steppe operator snapshot save during.snap
stop_agent_on s1 KILL
start_agent_on s1
await node_is s1 ready
rm gate/closed
expect "a drain takes both volumes along, though the leader died" drain c1
cp out drained
expect_text "and completes" 'Drain complete' cat drained
await up_on c2
expect_text "a change without a new size or time has arrived" '^c1 end c1 end c2$' rows

must in_task db 'echo after | tee -a /dynamic/rows >>/named/rows; sync /dynamic/rows /named/rows'
for snapshot in during before; do
  must steppe operator snapshot restore $snapshot.snap
  until_text "a snapshot from $snapshot the move finds the new copy" '^moved ready$' states pg
  await up_on c2
  expect_text "and the job has all its writes" '^c1 end c1 end c2 after( end c2)+$' rows
done
expect_text "no task has started on the old copy" '^c1 end c1 end$' on c1 xargs -a $named/rows
expect_text "and it cannot be revived" 'data is now in volume files on node c2' steppe volume move -cancel -node c1 files

must steppe container volume remove -node-id "$(node_id c1)" files
must steppe volume delete -type host "$(volume_field pg c1 ID)"
must steppe node eligibility -enable "$(node_id c1)"
await not sh -c "'$bin/steppe' node status -verbose $(node_id c1) | grep unique.storage.copy"
must in_task db 'sync /dynamic/* /named/*'
drain_until_stopping c2
power_off c2
rm gate/closed
power_on c2
await up_on c1
expect_text "a move goes on after its source has lost power" '^c1 end c1 end c2 after( end c2)+ c1$' rows

must steppe job stop -detach db
await steppe container volume remove -node-id "$(node_id c1)" files
await steppe volume delete -type host "$(volume_field pg c1 ID)"
for volume in pg files; do expect "the owner goes back to the old copy of $volume" steppe volume move -cancel -node c2 $volume; done
await steppe node eligibility -enable "$(node_id c2)"
must steppe job run -detach db.hcl
await up_on c2
expect_text "and the job starts on them" 'after( end c2)+ c2$' rows

until_text "a full volume is a condition" 'Volume small has used 90%' steppe health
lacks "and no move is one any more" volume-mov api conditions -f
expect_text "and shows its use" '^Used += [0-9.]+ MiB' steppe volume status -type host small
sum=$(on s1 cat "$(volume_field small s1 HostPath)/filler" | cksum)
expect_text "a volume moves and its source is deleted" 'old copy is deleted' steppe volume move -delete-source small c1
power_off c1
power_on c1
await on c1 test -d "$(volume_field small c1 HostPath)"
expect "the new copy was on disk by then" test "$(on c1 cat "$(volume_field small c1 HostPath)/filler" | cksum)" = "$sum"
end_test
