#!/usr/bin/env bash
# (long) Servers are killed at random (kill -9) while users write through every agent, a thousand times (STEPPE_KILLS): no write that was
# acknowledged is lost, and a job of one instance never has two.
. "$(dirname "$0")/../lib/agent.sh"
. "$(dirname "$0")/../lib/cluster.sh"
kills=${STEPPE_KILLS:-1000}
for n in 1 2 3; do server_config $n; done
for n in 4 5; do client_config $n; done
for name in server1 server2 server3 client4 client5; do start $name; done
until_text "the clients are ready" '^2$' sh -c "STEPPE_ADDR=http://$net.4:4646 $bin/steppe node status | grep -c ready"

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
expect "a job of one instance" on 4 steppe job run -detach "$work/one.hcl"

# Registers small jobs through agents at random; what was answered with 200 is written down.
python3 -u - "$net" "$work/acknowledged" <<'PY' &
import json, random, sys, time, urllib.request

net, path = sys.argv[1], sys.argv[2]
with open(path, "w") as acknowledged:
    for number in range(10_000_000):
        name = f"write-{number}"
        job = {"ID": name, "Name": name, "Type": "batch", "Datacenters": ["nowhere"],
               "TaskGroups": [{"Name": "g", "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/true"}}]}]}
        request = urllib.request.Request(f"http://{net}.{random.randint(1, 5)}:4646/v1/jobs", json.dumps({"Job": job}).encode(), method="PUT")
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
  victim=server$((RANDOM % 3 + 1))
  kill -KILL "${pids[$victim]}"; wait "${pids[$victim]}" 2>/dev/null
  sleep "0.$((RANDOM % 9))"
  start "$victim"
  sleep "$((RANDOM % 2)).$((RANDOM % 9))"
  [ $((i % 100)) != 0 ] || echo "$i kills, $(wc -l <"$work/acknowledged") writes, $(($(date +%s) - begin)) s"
done
sleep 5
kill "$writer"; wait "$writer" 2>/dev/null; writer=
until_text "a leader after $kills kills" "^\"$net\.[123]:4647\"$" on 4 steppe operator api /v1/status/leader
count=$(wc -l <"$work/acknowledged")
[ "$count" -gt "$kills" ] && ok "$count writes were acknowledged" || bad "only $count writes were acknowledged"
for n in 1 2 3; do
  on "$n" steppe operator api "/v1/jobs?prefix=write-&stale=true" | jq -r '.[].ID' | sort >"$work/there"
  lost=$(sort "$work/acknowledged" | comm -23 - "$work/there" | wc -l)
  [ "$lost" = 0 ] && ok "server-$n has all of them" || bad "server-$n lacks $lost of them"
done
[ ! -e "$work/doubled" ] && ok "the job of one instance never had two" || bad "the job of one instance had two: $(wc -l <"$work/doubled") times"
until_text "and it runs" '^1$' sh -c "STEPPE_ADDR=http://$net.4:4646 $bin/steppe operator api /v1/job/one/allocations | jq '[.[] | select(.ClientStatus == \"running\")] | length'"
end_test
