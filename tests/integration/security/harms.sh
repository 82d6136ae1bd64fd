#!/usr/bin/env bash
# Every harm is refused without a terminal, by `cluster apply` and by the bare API, changes nothing then, and is done with consent.
#
# A harm has these functions, with "_" for the "-" in its name. A kind that the program knows and that lacks one fails.
#   arm_KIND        brings the cluster to where the harm can be done, also after it has been done
#   state_KIND      prints what the harm changes
#   command_KIND    FLAG...: does it by a command
#   apply_KIND      FLAG...: does it by `cluster apply`
#   request_KIND    QUERY: does it by the API, and prints the body
# shellcheck disable=SC2317 # the functions are called by their names
export from_release=d5656ca0
. "$(dirname "$0")/../lib/restic.sh"
. /src/tests/integration/lib/previous_release.sh
. /src/tests/integration/lib/backup_harms.sh
form_cluster s1 c1
close_node s1
must steppe namespace apply steppe
must steppe ingress enable -detach -image busybox:1 -node s1
for pool in other vault; do must steppe node pool apply - <<<"node_pool \"$pool\" {}"; done

# A folder declares no members, nodes or tokens.
declare -A no_way=([delete-data]=apply [lose-quorum]=apply [lose-management]=apply [drain-old-node]=apply)
# Nomad has these commands, so their -yes is no consent.
declare -A of_nomad=([share-name]=1 [lose-quorum]=1 [lose-management]=1 [drain-old-node]=1)

put() { api "$1" -X PUT -H 'Accept: application/json' "${@:2}"; }
job_state() { query "job/$1" '"\(.JobModifyIndex) \(.NodePool)"' 2>&1; query 'vars?prefix=nomad/jobs' 'map(.ModifyIndex)'; }
as_request() { put jobs/parse -d "$(jq -Rs '{JobHCL: .}')" | jq '{Job: .}'; }
purge() { steppe job stop -purge -detach "$1" >/dev/null 2>&1; }

arm_delete_data() {
  must steppe cluster member update -node-pool default c1
  keeper db "$(named_volume db)" "$(meta standby=off)"
  until_text "the data has a home" '^c1$' query job/db/homes '.Homes[0].Copies[0].NodeName'
}
member_id() { query cluster/members ".[] | select(.Name == \"$1\").ID"; }
state_delete_data() { query cluster/members 'map([.Name, .NodePool])'; }
command_delete_data() { steppe cluster member update "$@" -node-pool other c1; }
request_delete_data() { put "cluster/member/$(member_id c1)?$1" -d '{"NodePool": "other"}'; }

# project FOLDER SERVICE IMAGE [POOL]
project() {
  mkdir -p "$1"
  echo PASSWORD=sesame >"$1/.env"
  cat >"$1/compose.yaml" <<YAML
services:
  $2: {image: "$3", command: sleep 9999, stop_signal: SIGKILL, environment: [PASSWORD]}
x-steppe: {node_pool: ${4:-default}}
YAML
}
up_in() { (cd "$1" && steppe compose up -detach "${@:2}"); }
request_from() { (cd "$1" && steppe compose convert 2>/dev/null) | as_request | put "jobs?$2" -d @-; }

project first/deploy db busybox:1
project second/deploy db alpine:3
project rival/compose/deploy blog busybox:1
arm_replace_project() { purge deploy; must up_in first/deploy; }
state_replace_project() { job_state deploy; }
command_replace_project() { up_in second/deploy "$@"; }
apply_replace_project() { steppe cluster apply -detach "$@" rival; }
request_replace_project() { request_from rival/compose/deploy "$1"; }

project guarded/safe app busybox:1 vault
project moved/compose/safe app busybox:1 other
arm_move_secrets() { purge safe; must up_in guarded/safe; }
state_move_secrets() { job_state safe; }
command_move_secrets() { up_in moved/compose/safe "$@"; }
apply_move_secrets() { steppe cluster apply -detach "$@" moved; }
request_move_secrets() { request_from moved/compose/safe "$1"; }

# routed JOB NAME [TAG]
routed() {
  ports='port "http" { to = 80 }'
  printf 'job "%s" {\n%s\n}\n' "$1" "$(member g "$(serve "$1")" "service {
    provider = \"nomad\"
    port = \"http\"
    tags = [\"steppe.https=$2\", \"${3:-}\"]
  }")"
}
mkdir -p copy/jobs
routed trial shop.test >copy/jobs/trial.nomad.hcl
arm_share_name() { purge trial; must steppe job run -detach - <<<"$(routed shop shop.test)"; }
state_share_name() { query jobs 'map(.ID)'; }
command_share_name() { steppe job run -detach "$@" copy/jobs/trial.nomad.hcl; }
apply_share_name() { steppe cluster apply -detach "$@" copy; }
request_share_name() { as_request <copy/jobs/trial.nomad.hcl | put "jobs?$1" -d @-; }

own_token() { query acl/token/self .AccessorID; }
state_lose_management() { api acl/tokens; }
command_lose_management() { steppe acl token delete "$@" "$(own_token)"; }
request_lose_management() {
  put "acl/token/$(own_token)?$1" -d "$(query acl/token/self '{AccessorID, Global, Type: "client", Policies: ["none"]}')"
}
arm_lose_management() {
  steppe acl token list >/dev/null 2>&1 && return
  must steppe_on s1 cluster admin-token -config-dir "$work/s1/config"
  eval "$(steppe_on s1 context env)"
  talk_to s1
}

arm_drain_old_node() {
  must steppe node drain -disable -yes "$(node_id c2)"
  await runs_on old c2
}
state_drain_old_node() { query "node/$(node_id c2)" .SchedulingEligibility; }
command_drain_old_node() { steppe node drain -enable -detach -yes "$@" "$(node_id c2)"; }
request_drain_old_node() { put "node/$(node_id c2)/drain?$1" -d '{"DrainSpec": {"Deadline": -1}}'; }

peer_id() { query 'operator/raft/configuration?stale' ".Servers[] | select(.Node | startswith(\"$1\")).ID"; }
arm_lose_quorum() {
  for host in s2 s3; do agent_on $host >/dev/null || start_agent_on $host; done
  until_text "three servers vote" '^3$' query operator/raft/configuration '.Servers | map(select(.Voter)) | length'
  steppe operator raft transfer-leadership -peer-id "$(peer_id s1)" >/dev/null 2>&1
  stop_agent_on s3 KILL
  until_text "one is gone" '^false$' query operator/autopilot/health '.Servers[] | select(.Name | startswith("s3")).Healthy'
}
state_lose_quorum() { query 'operator/raft/configuration?stale' '.Servers | map(.Node)'; }
command_lose_quorum() { steppe operator raft remove-peer "$@" -peer-id "$(peer_id s2)"; }
request_lose_quorum() { api "operator/raft/peer?id=$(peer_id s2)&$1" -X DELETE -H 'Accept: application/json'; }

# is_refused KIND WAY ARGUMENT...
is_refused() {
  local name=${1//-/_} before
  before=$("state_$name")
  if [ "$2" = request ]; then
    expect_text "$1: the API refuses" "\"Kind\":\"$1\"" "request_$name" "${@:3}"
  else
    refused "$1: $2 ${*:3} refuses without a terminal" "\[$1:" "$2_$name" "${@:3}" <<<y
  fi
  expect "$1: and nothing has changed" test "$before" = "$("state_$name")"
}
# is_done KIND WAY ARGUMENT...
is_done() {
  local name=${1//-/_} before
  before=$("state_$name")
  expect "$1: $2 with ${*:3}" "$2_$name" "${@:3}" </dev/null
  expect "$1: does it" test "$before" != "$("state_$name")"
}
refuses_everywhere() {
  local way
  "arm_${1//-/_}"
  for way in command apply; do
    [ "${no_way[$1]:-}" = $way ] || is_refused "$1" $way
  done
  is_refused "$1" request ""
  is_refused "$1" request "accept=$1:another"
}
cross() {
  local name=${1//-/_} consent=-yes
  refuses_everywhere "$1"
  [ -z "${of_nomad[$1]:-}" ] || consent=-accept=$1
  [ "${no_way[$1]:-}" = command ] || { is_done "$1" command "$consent"; "arm_$name"; }
  [ "${no_way[$1]:-}" = apply ] || { is_done "$1" apply -yes; "arm_$name"; }
  is_done "$1" request "$("request_$name" "" | jq -r '.Harms | map("accept=" + (.ID | @uri)) | join("&")')"
}

cross_drain_old_node() {
  if [ ! -f "$previous_package" ]; then
    printf 'SKIPPED harms.sh: drain-old-node needs steppe-%s.deb in STEPPE_RELEASES\n' "$previous_commit"
    return
  fi
  must dpkg-deb -x "$previous_package" previous
  join_hosts c2
  keeper old "$(named_volume old)" "$(pinned_to c2)"
  await runs_on old c2
  stop_agent_on c2
  program[c2]=$work/previous/usr/bin/steppe
  start_agent_on c2
  until_text "a node runs an old agent" '^0\.2\.' query "node/$(node_id c2)" '.Attributes["steppe.version"]'
  cross drain-old-node
}
# Only the command knows all that a folder prunes.
cross_prune_most() {
  mkdir -p whole/policies
  echo 'folder { name = "whole" }' >whole/cluster.hcl
  echo 'node_pool "kept" {}' | install -D /dev/stdin whole/pools/kept.hcl
  echo 'node { policy = "read" }' >whole/policies/viewer.hcl
  must steppe cluster apply whole
  rm whole/policies/viewer.hcl
  is_refused prune-most apply
  is_done prune-most apply -accept=prune-most:policy
}
state_prune_most() { query acl/policies 'map(.Name)'; }
apply_prune_most() { steppe cluster apply -prune "$@" whole; }

# The cluster does not outlive this harm, so it is done once, and last.
cross_lose_quorum() {
  join_hosts s2 s3
  refuses_everywhere lose-quorum
  command_lose_quorum -accept=lose-quorum >/dev/null 2>&1 </dev/null &
  until_text "lose-quorum: -accept does it" 'a server is removed' cat s1/agent.log
}

kinds=$(steppe job status -accept=nothing 2>&1 | sed 's/.*The kinds are //; s/,//g')
expect_text "the program lists its harms" '^delete-data .*lose-quorum' echo "$kinds"
for kind in ${kinds/lose-quorum/}; do
  if declare -F "cross_${kind//-/_}" >/dev/null; then "cross_${kind//-/_}"; else cross "$kind"; fi
  arm_lose_management
done

arm_delete_data
refused "a removal is refused too" '\[delete-data:default/db.g' steppe cluster member remove c1 </dev/null
expect_text "and a purge" delete-data put "node/$(node_id c1)/purge"
refused "and leaving" delete-data steppe_on c1 cluster leave -config-dir "$work/c1/config" </dev/null

arm_share_name
expect_text "a plan has the list" '\[share-name:shop.test\]' steppe job plan copy/jobs/trial.nomad.hcl
expect_text "also a folder's" '\[share-name:shop.test\]' steppe cluster plan copy
expect_text "Nomad's clients get text" '^The request is refused' api jobs -d "$(as_request <copy/jobs/trial.nomad.hcl)"
at_terminal() { script -qec "$bin/steppe job run -detach $1" /dev/null; }
refused "a terminal asks" 'you have not agreed' at_terminal copy/jobs/trial.nomad.hcl <<<n
expect "a tag shares the name" steppe job run -detach - <<<"$(routed green shop.test steppe.share)"

as_batch() { routed "$1" shop.test | sed "1a type = \"batch\"\n$2"; }
refused "a periodic job would share it" share-name steppe job run - <<<"$(as_batch nightly 'periodic { crons = ["@daily"] }')"
refused "or a parameterized one" share-name steppe job run - <<<"$(as_batch asked 'parameterized {}')"
refused "or a canary" share-name steppe job run - <<<"$(routed canary shop.test | sed 's/ tags =/ canary_tags =/')"
must steppe job run -detach - <<<"$(routed idle idle.test | sed 's/group "g" {/&\ncount = 0/')"
refused "a job without instances has its name" share-name steppe job run - <<<"$(routed eager idle.test)"

routed both shop.test,late.test >both.hcl
answer_late() {
  await grep -q 'Go on' asked
  must steppe job run -detach - <<<"$(routed late late.test)"
  echo y
  await grep -q 'late.test is in use' asked
  echo n
}
: >asked
at_terminal both.hcl < <(answer_late) >asked
expect "a harm that appears after the question stops the write" not steppe job status both

for job in one two three four; do routed $job race.test | as_request >$job.json; done
racers=()
for job in one two three four; do put jobs -d @$job.json >$job.answer & racers+=($!); done
wait "${racers[@]}"
expect_text "of four jobs that ask for a name at once, three are refused" '^3$' sh -c 'grep -l share-name ./*.answer | wc -l'

for job in late shop; do must steppe job stop -detach $job; done
until_text "a job is stopped" '^dead$' query job/late .Status
until_text "with its name" 'late.test .* stopped' steppe ingress status
must steppe system gc
expect "a stopped job keeps its name through a collection" steppe job status late

cross_lose_quorum
end_test
