#!/usr/bin/env bash
# (long) Power cuts at all steps of an allocation's start, on a disk that loses unsynced writes, end in a right start.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
stride=${1:-1} # The power is cut at every so many files that the start opens.
server_settings='heartbeat_grace = "10m"'
form_cluster s1 c1
close_node s1
cutter=/src/tests/integration/programs/cut_at_open.py
on c1 python3 $cutter /var/lib 0 >/dev/null || skip_test "the kernel has no fanotify permission events"

mkdir files verdicts
head -c 300000 /dev/urandom >files/plain
tar -C files -czf files/packed.tgz plain
sum=$(sha256sum <files/plain | cut -c 1-64)
python3 -m http.server -d files -b "$gateway" 81 >files.log 2>&1 &
disown
must steppe var put nomad/jobs/whole word=secret

# The task has something of each hook that writes, and says at each start whether all of it is right.
must steppe job run - <<HCL
job "whole" {
  type = "batch"
  parameterized {
    payload       = "required"
    meta_required = ["round"]
  }
  group "g" {
    restart { attempts = 0 }
    reschedule { attempts = 0 }
    task "first" {
      driver = "docker"
      lifecycle { hook = "prestart" }
      config {
        image        = "busybox:1"
        network_mode = "host"
        args         = ["sh", "-c", "echo prepared >/alloc/data/first"]
      }
    }
    task "t" {
      driver      = "docker"
      kill_signal = "SIGKILL"
      identity { file = true }
      dispatch_payload { file = "payload" }
      artifact { source = "http://$gateway:81/plain" }
      artifact {
        source      = "http://$gateway:81/packed.tgz"
        destination = "local/unpacked"
      }
      template {
        destination = "local/check"
        data        = <<-SH
          set -e
          [ \$(sha256sum /local/plain /local/unpacked/plain | grep -c $sum) = 2 ]
          test -s /secrets/nomad_token
          grep -q root /etc/passwd
          echo {{ with nomadVar "nomad/jobs/whole" }}{{ .word }}{{ end }} \$(cat /local/payload /alloc/data/first)
        SH
      }
      config {
        image   = "busybox:1"
        args    = ["sh", "-c", "echo \"=\$(sh /local/check 2>&1)\" >>/verdicts/\$NOMAD_META_round; sleep 9999"]
        volumes = ["$work/verdicts:/verdicts"]
        $(named_volume "v\${NOMAD_META_round}" /etc)
      }
    }
  }
}
HCL

# begin_round NAME OPENINGS
begin_round() {
  : >cutter.log
  on c1 setsid -f python3 $cutter /var/lib "$2" >cutter.log 2>&1
  await grep -q armed cutter.log
  run=$(echo dispatched | steppe job dispatch -detach -meta "round=$1" whole - | awk '/Dispatched Job ID/ {print $NF}')
}
has_ended() { [ "$(query "job/$run/allocations" 'all(.ClientStatus | IN("complete", "failed"))')" = true ]; }
has_verdict() { [ -s "verdicts/$1" ] || [ "$(query "job/$run/allocations" 'any(.ClientStatus == "failed")')" = true ]; }
is_cut_or_started() { grep -qx cut cutter.log || has_verdict "$1"; }
cutter_is_gone() { ! pgrep -f cut_at_open.py >/dev/null; }
end_round() {
  # The cutter would hold up power_off, which opens the disk. It is killed from outside the host, because a cut at this
  # moment stops every process inside.
  pkill -KILL -f cut_at_open.py
  await cutter_is_gone
  power_off c1
  : >"verdicts/$1"
  power_on c1
  await has_verdict "$1"
  if grep -qx '=secret dispatched prepared' "verdicts/$1"; then ok "$2"; else bad "$2: $(cat "verdicts/$1"; events_of "$run")"; fi
  must steppe job stop -detach "$run"
  await has_ended
  must api "client/gc?node_id=$(node_id c1)" -f
}

begin_round late 1000000
await has_verdict late
sleep 10
fetched=$(wc -l <files.log)
end_round late "a cut long after the start"
expect "needs no download" test "$(wc -l <files.log)" = "$fetched"

for ((step = 1; ; step += stride)); do
  begin_round $step $step
  await is_cut_or_started $step
  grep -qx cut cutter.log || break
  end_round $step "a cut at opening $(tail -n 2 cutter.log | head -n 1)"
done
end_round $step "a cut right after the start"
end_test
