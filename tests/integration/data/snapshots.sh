#!/usr/bin/env bash
# The cluster's state as a file: saved, looked into, restored while a job runs; and one of three servers that goes on after the
# others are lost.
. "$(dirname "$0")/../lib/agent.sh"
. "$(dirname "$0")/../lib/cluster.sh"
for n in 1 2 3; do server_config $n; done
client_config 4
job() {
  cat >"$work/$1.hcl" <<HCL
job "$1" {
  group "g" {
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["100000"]
      }
      resources {
        cpu    = 20
        memory = 16
      }
    }
  }
}
HCL
  on 1 steppe job run -detach "$work/$1.hcl" >/dev/null
}
running() { on "$1" steppe operator api "/v1/job/$2/allocations" | jq -r '[.[] | select(.ClientStatus == "running" and .DesiredStatus == "run") | .ID] | join(" ")'; }

for name in server1 server2 server3 client4; do start "$name"; done
until_text "the cluster is ready" '^1$' sh -c "STEPPE_ADDR=http://$net.3:4646 $bin/steppe node status | grep -c ready"
job saved
until_text "a job runs" '^[0-9a-f-]{36}$' running 1 saved
alloc=$(running 1 saved)
for n in 1 4; do expect_text "agent $n saves a snapshot" '^State file written to ' on "$n" steppe operator snapshot save "$work/$n.snap"; done
expect_text "a file that is there is kept" 'already exists' on 1 steppe operator snapshot save "$work/1.snap"
expect_text "it is looked into without an agent" '^Alloc +1 ' steppe operator snapshot inspect "$work/1.snap"
expect_text "as JSON" '^1$' sh -c "$bin/steppe operator snapshot inspect -json $work/1.snap | jq '.Stats[] | select(.Name == \"Job\") | .Count'"
expect_text "and printed" '^saved$' sh -c "$bin/steppe operator snapshot state -filter 'ID == \"saved\"' $work/1.snap | jq -r '.Jobs[].ID'"
curl -sD "$work/head" -o "$work/curl.snap" "http://$net.2:4646/v1/operator/snapshot"
expect "clients of the API are told its digest" grep -q "^Digest: sha-256=$(openssl dgst -sha256 -binary "$work/curl.snap" | base64)" "$work/head"
half=$(($(stat -c %s "$work/1.snap") / 2))
head -c $half "$work/1.snap" >"$work/cut.snap"
expect_text "a cut file is refused and says where" "damaged at byte $half: it ends there" on 2 steppe operator snapshot restore "$work/cut.snap"
expect_text "so is another file" 'no snapshot file of Steppe' on 2 steppe operator snapshot restore "$work/server1.hcl"

job later
until_text "another job runs after the snapshot" '^[0-9a-f-]{36}$' running 1 later
index=$(on 1 curl -sD - -o /dev/null "http://$net.1:4646/v1/jobs" | tr -d '\r' | sed -n 's/^X-Nomad-Index: //p')
expect_text "the snapshot is restored through a follower or the leader" '^Snapshot Restored$' on 2 steppe operator snapshot restore "$work/1.snap"
expect_text "the later job is gone" 'No job\(s\) with prefix or ID' on 3 steppe job status later
expect_text "the saved one runs as before" "^$alloc\$" running 3 saved
until_text "the node keeps what the state does not have" "$work/client4/alloc/" on 4 steppe node orphans -self
expect "until an operator deletes it" on 4 steppe node orphans -self -delete
until_text "then it is gone" '^1$' sh -c "find $work/client4/alloc -mindepth 1 -maxdepth 1 -name '*-*-*' | wc -l"
after=$(curl -sD - -o /dev/null "http://$net.1:4646/v1/jobs" | tr -d '\r' | sed -n 's/^X-Nomad-Index: //p')
expect "indexes went on ($index, then $after)" test "$after" -gt "$index"
job again
until_text "and the cluster takes work" '^[0-9a-f-]{36}$' running 2 again
on 1 steppe operator snapshot save "$work/again.snap" >/dev/null
stopped=$(running 2 again)
on 1 steppe job stop -detach again >/dev/null
until_text "a job is stopped after a snapshot" 'Client Status += complete' on 1 steppe alloc status "$stopped"
on 1 steppe operator snapshot restore "$work/again.snap" >/dev/null
replacement() { running 2 again | grep -v "$stopped"; }
until_text "the restore starts it again" '^[0-9a-f-]{36}$' replacement

# Two of three are lost.
end KILL server2; end KILL server3
until_text "one server alone leads nobody" 'No cluster leader' on 1 steppe job run -detach "$work/saved.hcl"
expect_text "it still gives its state away" '^State file written' on 1 steppe operator snapshot save -stale "$work/stale.snap"
expect_text "its data is not touched while it runs" 'stop it first' steppe operator cluster recover -yes "$work/server1"
end TERM server1
expect_text "what would be lost is shown, and nothing is done unasked" '^server-3 .* no member any more' sh -c "echo n | $bin/steppe operator cluster recover $work/server1"
expect_text "the server becomes a cluster" '^Recovered as cluster ' steppe operator cluster recover -yes "$work/server1"
start server1
until_text "it leads" "$net.1:4647" on 1 steppe operator api /v1/status/leader
until_text "its node comes back with what runs there" "^$alloc\$" running 1 saved
expect "it takes work" on 1 steppe job run -detach "$work/again.hcl"
start server2; start server3
until_text "the lost ones come back and give up their place" 'recovered without it' cat "$work/server2.log"
until_text "both" 'recovered without it' cat "$work/server3.log"
until_text "they join as new servers" '^3 alive, 3 vote$' sh -c "export STEPPE_ADDR=http://$net.1:4646; echo \$($bin/steppe server members | grep -c alive) alive, \$($bin/steppe operator raft list-peers | grep -c true) vote"
expect_text "their old state is kept" '^Cluster ' sh -c "$bin/steppe operator snapshot inspect $work/server2/server/left-*.snap"
expect_text "the job never stopped" "^$alloc\$" running 3 saved
end_test
