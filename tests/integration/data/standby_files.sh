#!/usr/bin/env bash
# A standby copy follows its volume cheaply, is never replaced by a bad one, and overwrites nothing unasked.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
use_cgroups
server_settings=$short_heartbeats form_cluster s1 c1 c2
patient='steppe_standby_pause = "30s"'
copy() { steppe job home copy "${1:-db}"; }
in_copy() { on "$1" sh -c "cd /var/lib/steppe/host_volumes/.copies/*/complete/named-volume-pg && $2"; }
has_no_copies() { [ -z "$(on "$1" ls -A /var/lib/steppe/host_volumes/.copies)" ]; }
standby_field() { query job/db/standby ".Standbys[0].$1"; }

close_node s1
close_node c2
keeper db "$(named_volume pg)" "meta { $patient }"
await runs_on db c1
volume=$(query job/db/homes '.Homes[0].Copies[0].Data[0].Path')
expect_text "with no other node there is no copy" 'no other node of its pool' not copy
expect_text "nor a failover" 'has no standby copy' not steppe job home failover -yes db
open_node c2

must in_task db 'head -c 8000000 /dev/urandom >/data/pages'
expect_text "the first copy sends all" 'to node c2: sent 7\.[67] MiB' copy
must steppe operator snapshot save early.snap
must in_task db 'printf changed | dd of=/data/pages bs=1k seek=700 conv=notrunc' # A single byte may be there by chance.
expect_text "the next sends the block that has changed" 'sent 1[67] KiB' copy
expect "and the copy has it" in_copy c2 'grep -q changed pages'
sleep 1.2 # Younger stamps prove nothing.
must copy
expect_text "an unchanged volume costs no pause" 'sent 0 B .*paused for 0 ms' copy

# The second write goes to a page that the first has made dirty, and the kernel notes no time for such a write.
on c1 python3 -c '
import mmap, os, sys, time
pages = mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)
for word in "first", "again":
    while not os.path.exists(word):
        time.sleep(0.05)
    pages[:5] = word.encode()
    open(word + ".done", "w").close()' "$volume/pages" &
for word in first again; do
  touch $word
  await test -e $word.done
  sleep 1.2
  must copy
  expect_text "a write through a mapping is copied: $word" "^$word" in_copy c2 'head -c 5 pages'
done

until_text "the node has seen the files" true query job/db/homes '.Homes[0].Copies[0].Data[0].HeldFiles'
on c1 sh -c "mkdir /srv/aside; mv $volume/* /srv/aside"
full=$(standby_field Moment.ID)
expect "a volume that is emptied under its task is copied" copy
expect_text "and the full copy stays as a generation" "^${full:0:8} .* pg" steppe job home list db
on c1 sh -c "mv /srv/aside/* $volume"
must copy

on c1 sh -c "mv $volume $volume.lost; mkdir $volume"
expect_text "a volume that has lost its files is not copied" 'had files, and is empty now|has lost its data' not copy
expect "the last copy stays" in_copy c2 'test -s pages'
on c1 sh -c "mv -T $volume.lost $volume; sync -f $volume" # The power is cut below.
await copy

must in_copy c2 'truncate -s 100 pages'
expect_text "no job starts on a copy that is damaged" 'is damaged: files were removed' not steppe job home failover -yes db
expect "and the job goes on at its home" runs_on db c1
must copy
expect_text "the next refresh repairs it" '^8000000$' in_copy c2 'stat -c %s pages'

must in_copy c2 'printf rotten | dd of=pages conv=notrunc'
expect_text "nor on one with other bytes" 'pages differs from its checksum' not steppe job home failover -yes db
must copy
expect_text "which is repaired too" '^again' in_copy c2 'head -c 5 pages'
expect_text "and the row says when" '^2' standby_field RepairedAt
latest=$(standby_field Moment.ID)

power_off c1
must steppe operator snapshot restore early.snap
until_text "after a restore, the servers learn of the newest copy" "$latest" standby_field Moment.ID

on c2 sh -c "mkdir -p $volume; echo other >$volume/rows"
before=$(live db ID)
expect_text "a failover overwrites no files unasked" 'has files in named volume pg already, and may not replace.*home is unchanged' \
  not steppe job home failover -yes db
expect_text "and has not stopped the job" "^$before$" live db ID
until_text "health says so" 'failover-failed: .*has files in named volume pg' conditions_of db
expect_text "with -replace it does" 'pg are kept for a week' steppe job home failover -yes -replace db
expect_text "and keeps them" '^other$' on c2 sh -c 'cat /var/lib/steppe/host_volumes/.replaced/*/rows'
await runs_on db c2
until_text "the job has its copy's files" '^again' in_task db 'head -c 5 /data/pages'

power_on c1
until_text "health names both copies when the old node returns" 'data-split: .*node c2.*node c1' conditions_of db
expect "which has kept its data" on c1 test -s "$volume/pages"
expect "and does not run the job" runs_on db c2
await node_is c1 ready
expect_text "the new home gets a copy" 'to node c1' copy

must steppe job home keep db c1
until_text "going back to the old node renews the copy at once" '^c1$' standby_field Moment.NodeName
expect "a failover replaces the copy that was given up" steppe job home failover -yes db
await runs_on db c2

close_node c2
keeper pair "$(named_volume main; named_volume part /part)" "meta { $patient }"
await runs_on pair c1
open_node c2
must in_task pair 'echo early | tee /data/word /part/word'
must copy pair
whole=$(query job/pair/standby '.Standbys[0].Moment.ID')
must in_task pair 'echo late | tee /data/word /part/word'
add_endless_path c1 "${volume%/*}/part"
expect_text "a volume that cannot be copied is named" 'part is as of .*too long' not copy pair
expect_text "a failover takes its last copy" 'part are older than the others' steppe job home failover -yes pair
await runs_on pair c2
until_text "beside the newest of the rest" '^late early$' in_task pair 'cat /data/word /part/word | xargs'
expect "the owner goes back to a generation" steppe job home failover -yes -replace -generation "${whole:0:8}" pair
until_text "which is one moment" '^early early$' in_task pair 'cat /data/word /part/word | xargs'

must steppe cluster settings standby-copies=off
until_text "generations do not keep a row" '^0$' query job/pair/standby '.Standbys | length'
until_text "turned off, the row goes" '^0$' query job/db/standby '.Standbys | length'
for host in c1 c2; do expect "and $host has no files of it" has_no_copies $host; done
expect_text "a copy is then refused" 'add meta \{ steppe_standby = "on" \}' not copy

keeper path 'volumes = ["/srv/app:/data"]' 'meta { steppe_standby = "5s" }'
until_text "a job that asks gets copies of a host path by itself" 'host path' \
  query job/path/standby '.Standbys[0].Moment.Volumes[0].Data.Kind'
first=$(live path ID)
keeper path 'volumes = ["/srv/app:/data"]' "$(meta standby=off failover=manual)"
await replaced path "$first"
until_text "the job turns its copies off" '^0$' query job/path/standby '.Standbys | length'
first=$(live path ID)
keeper path 'volumes = ["/srv/app:/data"]' "$(meta standby=6s failover=manual)"
until_text "and on again" 'host path' query job/path/standby '.Standbys[0].Moment.Volumes[0].Data.Kind'
expect_text "without a new task" "^$first\$" live path ID
expect_text "a wrong setting is refused" 'steppe_standby = "hourly" must be' not steppe job run -detach - <<'HCL'
job "wrong" {
  meta { steppe_standby = "hourly" }
  task "t" {
    driver = "docker"
    config { image = "busybox:1" }
  }
}
HCL
end_test
