#!/usr/bin/env bash
# The cluster's state as a file: saved, looked into, restored while a job runs; and one of three servers that goes on after the
# others are lost.
. "$(dirname "$0")/../lib/site_plain.sh"
servers=(s1 s2 s3)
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
  steppe job run -detach "$work/$1.hcl" >/dev/null
}
running() { ask "$1" live "$2" ID; }
membership() { echo "$(steppe server members | grep -c alive) alive, $(steppe operator raft list-peers | grep -c true) vote"; }

form_plain_cluster s1 s2 s3 c1
job saved
until_text "a job runs" '^[0-9a-f-]{36}$' running s1 saved
alloc=$(running s1 saved)
for host in s1 c1; do expect_text "$host saves a snapshot" '^State file written to ' ask $host steppe operator snapshot save "$work/$host.snap"; done
expect_text "a file that is there is kept" 'already exists' steppe operator snapshot save "$work/s1.snap"
expect_text "it is looked into without an agent" '^Alloc +1 ' steppe operator snapshot inspect "$work/s1.snap"
expect_text "as JSON" '^1$' sh -c "$bin/steppe operator snapshot inspect -json $work/s1.snap | jq '.Stats[] | select(.Name == \"Job\") | .Count'"
expect_text "and printed" '^saved$' sh -c "$bin/steppe operator snapshot state -filter 'ID == \"saved\"' $work/s1.snap | jq -r '.Jobs[].ID'"
curl -sD "$work/head" -o "$work/curl.snap" "http://${address[s2]}:4646/v1/operator/snapshot"
expect "clients of the API are told its digest" grep -q "^Digest: sha-256=$(openssl dgst -sha256 -binary "$work/curl.snap" | base64)" "$work/head"
half=$(($(stat -c %s "$work/s1.snap") / 2))
head -c $half "$work/s1.snap" >"$work/cut.snap"
expect_text "a cut file is refused and says where" "damaged at byte $half: it ends there" ask s2 steppe operator snapshot restore "$work/cut.snap"
expect_text "so is another file" 'no snapshot file of Steppe' ask s2 steppe operator snapshot restore "$work/s1/config/agent.hcl"

job later
until_text "another job runs after the snapshot" '^[0-9a-f-]{36}$' running s1 later
index=$(curl -sD - -o /dev/null "http://${address[s1]}:4646/v1/jobs" | tr -d '\r' | sed -n 's/^X-Nomad-Index: //p')
expect_text "the snapshot is restored through a follower or the leader" '^Snapshot Restored$' ask s2 steppe operator snapshot restore "$work/s1.snap"
expect_text "the later job is gone" 'No job\(s\) with prefix or ID' ask s3 steppe job status later
expect_text "the saved one runs as before" "^$alloc\$" running s3 saved
until_text "the node keeps what the state does not have" "$work/c1/data/alloc/" ask c1 steppe node orphans -self
expect "until an operator deletes it" ask c1 steppe node orphans -self -delete
until_text "then it is gone" '^1$' sh -c "find $work/c1/data/alloc -mindepth 1 -maxdepth 1 -name '*-*-*' | wc -l"
after=$(curl -sD - -o /dev/null "http://${address[s1]}:4646/v1/jobs" | tr -d '\r' | sed -n 's/^X-Nomad-Index: //p')
expect "indexes went on ($index, then $after)" test "$after" -gt "$index"
job again
until_text "and the cluster takes work" '^[0-9a-f-]{36}$' running s2 again
steppe operator snapshot save "$work/again.snap" >/dev/null
stopped=$(running s2 again)
steppe job stop -detach again >/dev/null
until_text "a job is stopped after a snapshot" 'Client Status += complete' steppe alloc status "$stopped"
steppe operator snapshot restore "$work/again.snap" >/dev/null
replacement() { running s2 again | grep -v "$stopped"; }
until_text "the restore starts it again" '^[0-9a-f-]{36}$' replacement

# Two of three are lost.
stop_agent_on s2 KILL; stop_agent_on s3 KILL
until_text "one server alone leads nobody" 'No cluster leader' steppe job run -detach "$work/saved.hcl"
expect_text "it still gives its state away" '^State file written' steppe operator snapshot save -stale "$work/stale.snap"
expect_text "its data is not touched while it runs" 'stop it first' steppe operator cluster recover -yes "$work/s1/data"
stop_agent_on s1
expect_text "what would be lost is shown, and nothing is done unasked" '^s3 .* no member any more' sh -c "echo n | $bin/steppe operator cluster recover $work/s1/data"
expect_text "the server becomes a cluster" '^Recovered as cluster ' steppe operator cluster recover -yes "$work/s1/data"
start_agent_on s1
until_text "it leads" "${address[s1]}:4647" steppe operator api /v1/status/leader
until_text "its node comes back with what runs there" "^$alloc\$" running s1 saved
expect "it takes work" steppe job run -detach "$work/again.hcl"
start_agent_on s2; start_agent_on s3
until_text "the lost ones come back and give up their place" 'recovered without it' cat s2/agent.log
until_text "both" 'recovered without it' cat s3/agent.log
until_text "they join as new servers" '^3 alive, 3 vote$' membership
expect_text "their old state is kept" '^Cluster ' sh -c "$bin/steppe operator snapshot inspect $work/s2/data/server/left-*.snap"
expect_text "the job never stopped" "^$alloc\$" running s3 saved
end_test
