#!/usr/bin/env bash
# (long) Servers are killed at random (kill -9) while users write through every agent, a hundred times (or $1): no write that was
# acknowledged is lost, and a job of one instance never has two.
. "$(dirname "$0")/../lib/site_plain.sh"
kills=${1:-100}
servers=(s1 s2 s3)
form_plain_cluster c1 c2 s1 s2 s3

cat >"$work/one.hcl" <<HCL
job "one" {
  group "g" {
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "exec 9>>$work/one.lock; flock -n 9 || { echo two >>$work/doubled; exit 1; }; exec sleep 98766"]
      }
      resources {
        cpu    = 20
        memory = 16
      }
    }
  }
}
HCL
expect "a job of one instance" ask c1 steppe job run -detach "$work/one.hcl"

# Registers small jobs through agents at random; what was answered with 200 is written down.
python3 -u - "$work/acknowledged" "${address[@]}" <<'PY' &
import json, random, sys, time, urllib.request

path, *agents = sys.argv[1:]
with open(path, "w") as acknowledged:
    for number in range(10_000_000):
        name = f"write-{number}"
        job = {"ID": name, "Name": name, "Type": "batch", "Datacenters": ["nowhere"],
               "TaskGroups": [{"Name": "g", "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/true"}}]}]}
        request = urllib.request.Request(f"http://{random.choice(agents)}:4646/v1/jobs", json.dumps({"Job": job}).encode(), method="PUT")
        try:
            with urllib.request.urlopen(request, timeout=20) as answer:
                if answer.status == 200:
                    print(name, file=acknowledged, flush=True)
        except OSError:
            pass
        time.sleep(0.01)
PY
writer=$!
begin=$(date +%s)
for i in $(seq "$kills"); do
  victim=s$((RANDOM % 3 + 1))
  await agent_on "$victim"
  stop_agent_on "$victim" KILL
  sleep "0.$((RANDOM % 9))"
  start_agent_on "$victim"
  sleep "$((RANDOM % 2)).$((RANDOM % 9))"
  [ $((i % 100)) != 0 ] || echo "$i kills, $(wc -l <"$work/acknowledged") writes, $(($(date +%s) - begin)) s"
done
sleep 5
kill "$writer"; wait "$writer" 2>/dev/null
until_text "a leader after $kills kills" '^s[123]$' leader
count=$(wc -l <"$work/acknowledged")
[ "$count" -gt "$kills" ] && ok "$count writes were acknowledged" || bad "only $count writes were acknowledged"
for host in s1 s2 s3; do
  ask $host steppe operator api "/v1/jobs?prefix=write-&stale=true" | jq -r '.[].ID' | sort >"$work/there"
  lost=$(sort "$work/acknowledged" | comm -23 - "$work/there" | wc -l)
  [ "$lost" = 0 ] && ok "$host has all of them" || bad "$host lacks $lost of them"
done
[ ! -e "$work/doubled" ] && ok "the job of one instance never had two" || bad "the job of one instance had two: $(wc -l <"$work/doubled") times"
until_text "and it runs" '^1$' query job/one/allocations 'map(select(.ClientStatus == "running")) | length'
end_test
