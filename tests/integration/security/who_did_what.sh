#!/usr/bin/env bash
# `log changes` on three servers and a node: who did what, who may see it, and that records outlast power cuts and servers.
images=none
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
python3 /src/tests/integration/programs/log_receiver.py syslog "$gateway" 601 >received 2>/dev/null &
disown

add_host s1
printf 'logs {\n forward "audit" {\n address = "tcp://%s:601"\n sources = ["changes"]\n}\n}\n' "$gateway" >s1/config/audit.hcl
enroll s1 init
eval "$(steppe_on s1 context env)"
talk_to s1
await node_is s1 ready
join_hosts s2 s3 c1

# records [FLAG...]: "kind|actor|address|action|namespace|object|result|detail" for each.
records() {
  steppe log changes -json -n 5000 "$@" 2>/dev/null |
    jq -r '.[] | [.Kind, .Actor, .Address, .Action, .Namespace, .Object, .Result, .Detail] | join("|")'
}
as() { NOMAD_TOKEN=$1 "${@:2}"; }
at() { NOMAD_ADDR=https://${address[$1]}:4646 NOMAD_TLS_SERVER_NAME=${address[$1]} "${@:2}"; }
new_token() { api acl/token -d "$1" | jq -r .SecretID; }
planted=PLANTED-s3cret

second=$(new_token '{"Name": "<b>second", "Type": "management"}')
must steppe namespace apply shop
must steppe acl policy apply shop - <<<'namespace "shop" {
  policy = "write"
  variables {
    path "open/*" { capabilities = ["read", "write", "list"] }
  }
}'
team=$(new_token '{"Name": "shop-team", "Type": "client", "Policies": ["shop"]}')

# Each change has its author, through whichever agent it came, and once.
must as "$second" steppe acl policy apply anonymous - <<<'node { policy = "read" }'
must as "$second" at s2 steppe var put billing/key "password=$planted"
must as "$second" at c1 steppe node eligibility -disable "$(node_id s3)"
must as "$second" steppe var put -namespace shop closed/billing "password=$planted"
must as "$second" steppe var get billing/key
job_file web exec "$(shell 'exec sleep 900')" "env { KEY = \"$planted\" }" "$(pinned_to c1)"
export NOMAD_NAMESPACE=shop
must as "$team" steppe job run -detach web.hcl
await_running() { [ -n "$(query 'job/web/allocations?namespace=shop' '.[] | select(.ClientStatus == "running").ID')" ]; }
await await_running
alloc=$(query 'job/web/allocations?namespace=shop' '.[0].ID')
must as "$team" steppe alloc exec -i=false -t=false "$alloc" echo "$planted"
refused "the team may not drain" 'Permission denied' as "$team" steppe node drain -enable -yes "$(node_id s3)"
unset NOMAD_NAMESPACE
refused "a secret for an id is not found" . steppe acl token delete "$team"

me="<b>second\|$gateway"
until_text "a policy" "^change\|$me\|ACL.UpsertPolicies\|\|anonymous\|done" records -actor second
until_text "a variable, through another server" "^change\|$me\|Variables.Apply\|default\|billing/key\|done" records
until_text "a node's change, through a node" "^change\|$me\|Node.UpdateEligibility\|\|s3\|done\|eligibility=ineligible" records
expect_text "a read of a secret" "^secret\|$me\|Variables.Read\|default\|billing/key\|done" records -kind secret
expect_text "a shell, with its job" "^shell\|shop-team\|$gateway\|Allocations.Exec.*\|shop\|web ${alloc:0:8}.*program=echo" records -object web
expect_text "a refusal" "^refusal\|shop-team\|$gateway\|Node.*\|denied" records -actor shop-team
expect_text "a new token, with its rights" 'ACL.UpsertTokens\|\|shop-team [0-9a-f]{8}\|done\|type=client policy=shop' records
expect "no call has two records" test "$(records -object billing/key -kind change | wc -l)" = 1
lacks "nodes' routine calls have none" 'Node.UpdateStatus|Node.Register|Node.UpdateAlloc' records
expect_text "the table is for people" '<b>second \([0-9a-f]{8}\) +10.96.0.254 +ACL.UpsertPolicies' steppe log changes -since 1h
refused "a wrong time is named" 'since must be a duration' steppe log changes -since yesterday
until_text "a receiver gets them" 'source="changes".*"Action":"ACL.UpsertPolicies"' cat received

# A team sees its namespace, without the variables that it may not list.
expect_text "the team sees its job" 'Job.Register\|shop\|web\|done' as "$team" records
lacks "and nothing else" 'ACL\.|billing|Node\.' as "$team" records
refused "a stranger sees nothing" 'Permission denied' as '' steppe log changes
expect "the page shows the same" env STEPPE_ADDR="$NOMAD_ADDR" node /src/agent/ui/tests/changes.js "$team"

# A new namespace of an old name has none of the old one's records.
must steppe namespace apply old
must steppe var put -namespace old open/plan a=b
must steppe var purge -namespace old open/plan
must steppe namespace delete old
must steppe namespace apply old
heir=$(token_with old 'namespace "old" {
  policy = "read"
  variables {
    path "*" { capabilities = ["list"] }
  }
}')
must steppe var put -namespace old fresh a=b
expect_text "a namespace's heir sees its own time" 'Variables.Apply\|old\|fresh' as "$heir" records
lacks "and not the time before" open/plan as "$heir" records

# A node records what it answers itself.
must as "$second" at c1 api client/gc -X PUT
until_text "a call that no server saw" "^change\|$me\|Allocations.GarbageCollectAll\|\|c1\|done" records

# A flood of refusals is counted, and displaces nothing.
for i in $(seq 2000); do printf 'url = "%s/v1/var/flood/%s"\n' "$NOMAD_ADDR" "$i"; done >flood.curl
must curl -sS --cacert "$NOMAD_CACERT" -X DELETE -K flood.curl
expect "a flood leaves few records" test "$(records -object flood/ | wc -l)" -le 1000

# The power of the server that was asked goes right after its answer.
must as "$second" at s3 steppe var put last/words a=b
power_off s3
until_text "a condition begins" '^condition\|.*\|quorum-at-risk\|.*\|began\|Server s3 is unreachable' records -kind condition
expect_text "the answer names the gap" 'Records of the server s3.* may be missing' steppe log changes
exits "and has its own status" 2 steppe log changes
power_on s3
until_text "the record has outlasted the power cut" 'Variables.Apply\|default\|last/words\|done' records
until_text "the condition's end is recorded" '^condition\|.*\|quorum-at-risk\|.*\|recovered' records -kind condition

# The server that made most records dies for good, and a new one gets them from the others.
power_off s1
talk_to s2
expect_text "another server has the dead one's records" "$me\|ACL.UpsertPolicies" records
await steppe operator raft list-peers
join_hosts s4
until_text "so has a server that joins later" "$me\|ACL.UpsertPolicies" at s4 records

no_match "no receiver got a secret" -F -e "$planted" -e "$team" -e "$second" received
for host in s2 s3 s4; do
  expect "$host has the records as files" on "$host" grep -rq billing/key /var/lib/steppe/server/changes
  exits "none has a secret" 1 on "$host" grep -rF -e "$planted" -e "$team" -e "$second" /var/lib/steppe/server/changes
done
end_test
