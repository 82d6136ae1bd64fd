#!/usr/bin/env bash
# Conditions under ACLs, hints after a 403, notifications over HTTP, and a rolling restart on a real node.
. "$(dirname "$0")/../lib/observed.sh"
. /src/tests/integration/lib/health.sh
start_observed_cluster

# token_for NAME RULES
token_for() {
  steppe acl policy apply "$1" - <<<"$2" >/dev/null
  steppe acl token create -policy "$1" -json | jq -r .SecretID
}
with() { NOMAD_TOKEN=$1 steppe "${@:2}"; }
reader=$(token_for reader 'namespace "default" { capabilities = ["read-job", "list-jobs"] }')
nodes=$(token_for nodes 'node { policy = "read" }')

run_shop
expect_text "a healthy cluster" '^Nothing needs attention' steppe health
# without TOKEN NODE [FLAG...]: prints whether the answer is filtered, and its kinds of effect.
without() { with "$1" health -json -without "${@:2}" | jq -r '[.Filtered, (.Effects | map(.Kind) | unique[])] | join(" ")'; }
busy=$(live shop NodeName | cut -d' ' -f1)
expect_text "a node's loss would move its job" '^false moves ' without "$NOMAD_TOKEN" "$busy"
expect_text "that of the only server asks for backups" 'Recovery: Set up backups' not steppe health -without node-1
expect_text "another namespace has no job to lose" '^true (state-ends )?stays-listed$' without "$NOMAD_TOKEN" "$busy" -namespace other
for node in node-1 rig-2; do
  expect_text "node:read learns nothing of jobs or servers on $node" '^true stays-listed$' without "$nodes" $node
done
expect_text "read-job alone may not ask" 'Permission denied' with "$reader" operator api '/v1/conditions?without=x'
expect_text "an unknown node is refused" 'node not found' steppe operator api '/v1/conditions?without=x'
expect "a rolling restart begins" steppe job restart -rolling -detach shop

expect "a target is set" steppe notify set -type ntfy -header 'Authorization: Bearer s3cret' phone "$receiver/s3cret"
expect "and tested" steppe notify test phone
expect_text "with its header" 'Bearer s3cret.*test message' posts /s3cret '.[0]'
expect "a webhook" steppe notify set -type webhook -job 'mail*' hook "$receiver/hook"
expect "a heartbeat" steppe notify set -type heartbeat -interval 1s alive "$receiver/alive"
expect "a target that is gone" steppe notify set -type slack old "$receiver/gone/s3cret"
expect_text "fails its test" 'answers 404' steppe notify test old

steppe job run -detach - >/dev/null <<'HCL'
job "mailer" {
  task "t" {
    driver = "raw_exec"
    config {
      command = "/bin/sh"
      args    = ["-c", "echo private-$((6*7)) >&2; exit 3"]
    }
  }
}
HCL
until_text "a failure is sent" 'exited with code 3' posts /hook '.[0].body'
until_text "read-logs shows the task's output" '\| private-42' steppe health
expect_text "read-job shows the cause alone" '^\[\["task-failing",null\]\]$' \
  jq -c 'map([.Kind, .TaskOutput])' <(with "$reader" health -job mailer -json)
expect_text "node:read shows no job" '^Nothing needs attention' with "$nodes" health
expect_text "the output is in no message" '^0$' grep -c private-42 "$work/posts"
until_text "the list names a failing target" 'old .*answers 404' steppe notify list
expect_text "no secret is stored or logged in the clear" '^0$' \
  wc -l < <(grep -rl s3cret s1/data/server s1/agent.log <(steppe notify list -json))

expect_text "a 403 names the capability" 'Permission denied: the token lacks .*alloc-lifecycle in namespace "default"' with "$reader" job restart -rolling shop
expect_text "also for a variable" 'lacks the capability read for the variable a/b' with "$reader" var get a/b
expect_text "or a management token" 'needs a management token' with "$reader" notify delete old
expect_text "an unknown token learns nothing" 'does not know this token. Use its Secret ID' with 00000000-0000-4000-8000-000000000000 health
expect_text "no token" 'Hint: this needs a token' with "" health

expect_text "a scale without a group" 'missing task group' steppe operator api -X PUT /v1/job/none/scale <<<'{"Target":{"Group":""}}'
expect_text "a pool with a slash" 'node pool not found' steppe operator api /v1/node/pool/a%2Fb
printf 'plugin "docker" {\n config { allow_cap = [] }\n}\n' >"$work/typo.hcl"
expect_text "a mistyped key of the docker plugin" 'unknown key.*allow_cap' steppe config validate s1/config/agent.hcl "$work/typo.hcl"

head -c 1M /dev/urandom >"$work/uploads/file"
expect_text "a node tells the size of a volume" '"uploads".*"UsedBytes":10[0-9]{5},' steppe operator api /v1/client/volumes/usage
expect_text "and its agent's log" 'node is registered' steppe operator api /v1/agent/log

# A snapshot from the middle of the restart would bring back a step that has been done.
until_text "the restart completes" '^complete$' restart_status
expect_text "with each allocation restarted once" '^\[1,1\]$' restart_counts

steppe operator snapshot save "$work/failing.snap" >/dev/null
steppe job stop -detach mailer >/dev/null
until_text "the failure's end is sent" 'ended. job mailer.*The job was stopped' posts /hook '.[1].body'
steppe operator snapshot restore "$work/failing.snap" >/dev/null
until_text "a restore that brings the failure back is sent" 'critical. job mailer' posts /hook '.[2].body'
steppe job stop -detach mailer >/dev/null
until_text "heartbeats arrive" '^true$' posts /alive 'length > 1'
end_test
