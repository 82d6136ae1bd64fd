#!/usr/bin/env bash
# (long) (host) (online) tools/run --nodes 1 as a user types it: the product's image, from its disk under UEFI firmware to the example jobs' lines.
set -uo pipefail
. "$(dirname "$0")/../lib/verdict.sh"
repo=$(cd "$(dirname "$0")/../../.." && pwd)
cd "$repo" || exit 1
work=$(mktemp -d /tmp/steppe-machine-XXXXXX)
says() { local name=$1 pattern=$2; shift 2; "$@" >"$work/out" 2>&1; code=$?; if grep -aEq -- "$pattern" "$work/out"; then ok "$name"; else bad "$name: no \"$pattern\" (exit code $code)"; tail -n 40 "$work/out"; fi; }
ends() { local name=$1 want=$2; [ "$code" = "$want" ] && ok "$name ends with $want" || { bad "$name ends with $want, not $code"; tail -n 40 "$work/out"; }; }

export STEPPE_HTTP_PORT=$((21000 + RANDOM % 8000)) STEPPE_RUN_STATE=build/test/machine-$RANDOM
state=$repo/$STEPPE_RUN_STATE
on_exit 'tools/run --stop >/dev/null 2>&1; rm -rf "$work" "$state"'

# What an older image left: it is replaced, and that is said.
mkdir -p "$state/node-1"; echo "another image's digest" >"$state/node-1/machine.image"
says "the guestbook answers" '^PostgreSQL 17.* answers on node-1' tools/run --nodes 1; ends "tools/run" 0
for pattern in '^hello [0-9a-f]{16} from allocation [0-9a-f-]{36}' '^script [0-9a-f]{16} on node-1'; do
  grep -aEq -- "$pattern" "$work/out" && ok "its output has: $pattern" || { bad "its output has: $pattern"; tail -n 40 "$work/out"; }
done
grep -q '^== the image has changed: a new machine' "$work/out" && ok "it says that the machine is a new one" || bad "it says that the machine is a new one"
cp "$work/out" "$work/first"
pid=$(cat "$state/node-1/machine.pid")
says "--status tells" "^machine: running, pid $pid, http://127.0.0.1:$STEPPE_HTTP_PORT" tools/run --status; ends "--status" 0
grep -Eq '^hello +service +50 +running' "$work/out" && ok "and lists the job" || bad "and lists the job"
ask() { curl -s -m 60 -H "X-Nomad-Token: $(cat "$state/admin.token")" "http://127.0.0.1:$STEPPE_HTTP_PORT/v1/$1"; }
machine() { ask "machine/$1"; }
says "the machine tells about itself" '"Name":"node-1".*"Version":"[0-9.]+"' machine info
says "about its services" '"Name":"agent","State":"ready"' machine services
says "about its disks" '"Label":"STEPPE-ESP"' machine disks
says "about its mounts" '"Target":"/","Source":"/dev/loop[0-9]+","Type":"squashfs"' machine mounts
says "about its processes" '"PID":1,"Parent":0,"Name":"(steppe-)?init"' machine processes
says "about its clock" '"OlderThanImage":false' machine time
says "its kernel's log" '"Text":"steppe: ready"' machine 'dmesg?lines=5000'
says "its services' log" 'Steppe agent started' machine 'logs?lines=5000'
says "an agent on this host beside it is refused" 'a machine of this checkout runs' tools/run --host; ends "that" 1
for pattern in '^Its web UI is at .*ott=' "^Its API, Nomad's, is at http://127.0.0.1:$STEPPE_HTTP_PORT" '^  steppe node status'; do
  grep -Eq -- "$pattern" "$work/first" && ok "it told: $pattern" || { bad "it told: $pattern"; tail -n 12 "$work/first"; }
done
# A reboot is one: the same machine comes back with what it had, and the name that it was given meanwhile.
steppe_machine() { "$state/bin/steppe" machine "$@"; }
printf 'version = 1\nidentity {\n  hostname = "node-2"\n}\n' >"$state/node-2.hcl"
says "it takes another name" . steppe_machine config apply "$STEPPE_RUN_STATE/node-2.hcl"; ends "that" 0
says "it reboots when told to" . steppe_machine reboot; ends "that" 0
for _ in $(seq 900); do
  [ "$(grep -ac '^steppe: ready' "$state/node-1/console.log")" -ge 2 ] && ask jobs 2>/dev/null | grep -q '"ID":"hello"' && break
  [ -d "/proc/$pid" ] || break
  sleep 0.5
done
says "and has its jobs afterwards" '"ID":"hello"' ask jobs
says "a second tools/run goes on from there" '^script [0-9a-f]{16} on node-2' tools/run --nodes 1; ends "that" 0
[ "$(cat "$state/node-1/machine.pid")" = "$pid" ] && ok "with the same machine" || bad "with the same machine"
says "--stop ends it" '^stopped$' tools/run --stop; ends "that" 0
[ -d "/proc/$pid" ] && bad "the machine is gone" || ok "the machine is gone"
grep -aq '^steppe: powering off: ' "$state/node-1/console.log" && ! grep -q 'power is cut' "$work/out" && ok "in order" || { bad "in order"; cat "$work/out" "$state/node-1/poweroff.log"; }

# The machine is started again, not another one: each tools/run registers the job anew, so this is its third version.
says "the next tools/run starts the same machine" '^script [0-9a-f]{16} on node-2' tools/run --nodes 1; ends "that" 0
grep -Eq '^== (image|the image has changed)' "$work/out" && bad "with the same image" || ok "with the same image"
says "and its jobs" '"Version": 2,?$' "$state/bin/steppe" job inspect hello
says "a request needs a token" '^Permission denied' curl -s -m 60 "http://127.0.0.1:$STEPPE_HTTP_PORT/v1/job/hello"
pid=$(cat "$state/node-1/machine.pid")
kill -STOP "$pid"
says "a machine that does not answer is stopped all the same" 'power is cut' tools/run --stop; ends "that" 0
[ -d "/proc/$pid" ] && bad "it is gone" || ok "it is gone"
end_test
