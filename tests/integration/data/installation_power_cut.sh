#!/usr/bin/env bash
# (long) A node loses power while it installs a copy or a backup. No failover afterwards undoes the restore.
. "$(dirname "$0")/../lib/restic.sh"
mkdir target
server_settings=$short_heartbeats form_cluster s1 c1 c2
close_node s1
close_node c2
keeper db "$(named_volume left; named_volume right /right)" "$(meta standby=1h standby_pause=30s failover=15s)"
await runs_on db c1
open_node c2

fill() { must in_task db "for n in \$(seq 2000); do echo $1 >/data/f\$n; echo $1 >/right/f\$n; done; sync -f /data"; }
contents() { in_task db 'cat /data/f* /right/f*' | uniq -c | xargs; }
# cut_during HOST COMMITTED COMMAND...: stops the agent when its record is at that step, and cuts its power.
cut_during() {
  on "$1" timeout 120 python3 -c 'import contextlib, glob, json, os, signal, sys
while True:
    for path in glob.glob("/var/lib/steppe/host_volumes/.copies/*/installation.json"):
        with contextlib.suppress(OSError, ValueError), open(path) as file:
            record = json.load(file)
            if record["Committed"] == json.loads(sys.argv[1]) and not record["Done"]:
                os.kill(int(sys.argv[2]), signal.SIGSTOP)
                sys.exit()' "$2" "$(awk '/^NSpid/ { print $NF }' "/proc/$(agent_on "$1")/status")" &
  local watcher=$!
  "${@:3}" >command.out 2>&1 &
  local command=$!
  wait $watcher || { bad "no installation was seen"; cat command.out; exit 1; }
  power_off "$1"
  power_on "$1"
  await node_is "$1" ready

  # The servers give up if the node has counted as down meanwhile.
  wait $command || must "${@:3}"
}

fill saved
set_up_backups "$work/target"
saved=$(backup_row db .Latest.ID)
fill copied
must steppe job home copy db
cut_during c2 false steppe job home failover -yes -replace db
await runs_on db c2
until_text "a failover that is cut before its commit brings all files" '^4000 copied$' contents
must steppe job home keep db c2

for committed in false true; do
  fill mistake
  must steppe job home copy db
  cut_during c2 $committed steppe backup restore -overwrite -backup "$saved" db
  until_text "so does a restore (committed: $committed)" '^4000 saved$' contents
done

until_text "a new copy follows the restore" '^[0-9]+$' query job/db/standby '.Standbys[0].Loss'
power_off c2
await runs_on db c1
until_text "and the failover has the restored files" '^4000 saved$' contents
end_test
