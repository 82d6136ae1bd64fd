#!/usr/bin/env bash
# Groups that stay together are drained with their volumes, copied and failed over as one.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
use_cgroups
server_settings=$short_heartbeats form_cluster s1 c1 c2

close_node s1
close_node c2
must steppe job run - <<HCL
job "shop" {
  $(meta together=true standby_pause=30s failover=8s)
  update { min_healthy_time = "1s" }
  $(member db "echo db >>/data/rows; $(serve db)" '' '' "$(named_volume pg)")
  $(member files "echo files >>/data/rows; $(serve files)" '' '' "$(named_volume uploads)")
  $(member migrate 'echo migrate >>/data/rows' "$(meta once=true after=db:healthy)" "$(meta 'healthcheck=off')" "$(named_volume pg)")
  $(member web "$(serve web)" "count = 2
    $(meta after=migrate:completed)")
}
HCL
all_on() { runs_on shop "$1" "$1" "$1" "$1" "$1"; }
migrations() { in_group shop db 'grep -c migrate /data/rows'; }
# is_whole WHAT NOTE
is_whole() {
  until_text "$1: the groups reach each other" '^db files$' in_group shop web 'echo $(wget -qO- db) $(wget -qO- files)'
  expect_text "$1: the database has its file" "^$2\$" in_group shop db 'cat /data/note'
  expect_text "$1: the other volume has its file" "^$2\$" in_group shop files 'cat /data/note'
}
write_notes() { for group in db files; do must in_group shop $group "echo $1 >/data/note"; done; }

expect "the job runs on one node" all_on c1
write_notes first
open_node c2
open_node s1
expect "a drain moves the data" steppe node drain -enable -yes -move-data "$(node_id c1)"
target=$(live_in shop db NodeName)
await all_on "$target"
is_whole "after the drain" first
expect_text "the migration has not run again" '^1$' migrations

must steppe node drain -disable "$(node_id c1)"
other=c2
[ "$target" = s1 ] || other=s1
expect "moving one volume takes the other along" steppe volume move -node "$target" uploads $other
await all_on $other
is_whole "after the move" first
if [ $other = s1 ]; then
  must steppe volume move -node s1 uploads c2
  await all_on c2
fi

close_node s1
write_notes second
until_text "one copy has both volumes" 'to node c1' steppe job home copy shop
expect_text "and one row" '^1 2$' query job/shop/standby '(.Standbys // .) | "\(length) \(.[0].Moment.Volumes | length)"'
power_off c2
rm "$work/c2/disk"
await all_on c1
is_whole "after the automatic failover" second
expect_text "both homes are there" '^c1 c1 c1$' query job/shop/homes '(.Homes // .) | map(.Copies[0].NodeName) | join(" ")'
end_test
