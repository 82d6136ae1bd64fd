#!/usr/bin/env bash
# `alloc exec -user`, `alloc cp`, `alloc debug`, `job redeploy`, and a node's container images and named volumes.
. "$(dirname "$0")/../lib/container.sh"
cd "$work" || exit 1
publish() { python3 /src/tests/integration/programs/tool_images.py "$storage" "$1"; }
publish one
configure '' 'gc_interval = "1s"
  gc_disk_usage_threshold  = 100
  gc_inode_usage_threshold = 100'
start_node

debug() { steppe alloc debug -i=false "$@"; }
job bare 'image = "bare:1"
  ulimit { nofile = "777" }' 'user = "1234"'
job keeper "$(script 'exec sleep 600')
  mount {
    type   = \"volume\"
    source = \"kept\"
    target = \"/data\"
  }" 'kill_signal = "SIGKILL"'
job crash "$(script 'echo evidence >/core; rm /bin/vi; exit 1')"
until_text "a task without a shell runs" running status_of bare
until_text "and one with a volume" running status_of keeper
bare=$(alloc_of bare); keeper=$(alloc_of keeper)

# ---- Users and files ----
expect_text "exec -user" '^uid=65534\(nobody\)' steppe alloc exec -i=false -user nobody "$keeper" id
refused "an unknown user" 'no such user' steppe alloc exec -i=false -user ada "$keeper" id
expect_text "a terminal belongs to its user" '^65534' python3 -c 'import pty, sys; pty.spawn(sys.argv[1:], stdin_read=lambda _: b"")' \
  "$bin/steppe" alloc exec -t -i=false -user nobody "$keeper" stat -Lc %u /dev/stderr </dev/null

mkdir -p tree/sub; head -c 3000000 /dev/urandom >tree/sub/large; ln -s "$work" tree/link; echo host >on-host
expect "a directory is copied in" steppe alloc cp tree "$bare:/local"
expect "and out" steppe alloc cp -job bare:/local/tree back
expect "unchanged" diff -r --no-dereference tree back
expect_text "as the task's user" '^1234$' stat -c %u "$data/alloc/$bare/t/local/tree/sub/large"
refused "who cannot write everywhere" 'Permission denied' steppe alloc cp tree/sub/large "$bare:/large"
expect "as -user can" steppe alloc cp -user 0 on-host "$bare:/note"
refused "a link does not lead out of the task" 'No such file' steppe alloc cp "$bare:/local/tree/link/on-host" got
refused "nor do dots" 'No such file' steppe alloc cp on-host "$bare:/../../..$work/got"
refused "a file does not become a directory" 'is not a directory' steppe alloc cp "$bare:/local/tree" on-host

# ---- Debugging ----
expect_text "debug sees the task's processes" '^ +1 1234 +.*/sleep 600' debug "$bare" ps
expect_text "and files" '^host$' debug "$bare" cat /task/note
# shellcheck disable=SC2016 # for the task's shell
expect "with its user, capabilities, cgroup, network and limits" debug "$bare" sh -ec '
  facts() { grep -E "^(Uid|Cap|Seccomp:)" $1/status; cat $1/cgroup $1/limits; readlink $1/ns/net; }
  facts /proc/1 >/tmp/task; facts /proc/self | diff /tmp/task -; grep "^NoNewPrivs:.1" /proc/self/status'
exits "the command's exit code" 7 debug "$bare" sh -c 'exit 7'
refused "an image that does not exist" 'Failed to pull `absent:1`' debug -image absent:1 "$bare"
until_text "a task fails" failed status_of crash
until_text "debug shows what it left" '^evidence$' debug -job crash sh -c '[ ! -e bin/vi ] && cat core'

containers() { find "$data/containers/roots" -mindepth 1 -maxdepth 2 \( -name upper -o -name 'debug-*' \) | wc -l; }
until_text "sessions leave nothing" '^2$' containers
debug -job crash sh -c 'echo inside; sleep 600' >session 2>&1 &
until_text "a session is open" '^inside' cat session
kill_agent
start_node
until_text "the next agent removes its container" '^2$' containers
until_text "and still has the failed task's files" '^evidence$' debug -job crash cat core
debug -job crash sh -c 'echo again; sleep 600' >session 2>&1 &
until_text "another session is open" '^again' cat session
expect "it does not keep the agent from stopping" stop_agent
start_node
until_text "and is removed too" '^2$' containers
collect() { curl -s -X PUT "$STEPPE_ADDR/v1/client/gc"; find "$data/containers/failed" -maxdepth 0 -empty; }
until_text "the failed task's files go with its allocation" '/failed$' collect

# ---- A tag that moves, in a cluster that does not pin ----
steppe cluster settings pin-images=off >/dev/null
steppe job run - >/dev/null <<HCL
job "app" {
  update {
    min_healthy_time = "1ms"
    auto_revert      = true
  }
  group "g" {
    count = 2
    restart { attempts = 0 }
    task "t" {
      driver      = "docker"
      kill_signal = "SIGKILL"
      config {
        $(image=app script 'exec sleep 600')
      }
    }
  }
}
HCL
versions() {
  local id
  for id in $(allocs_of app | jq -r '.[] | select(.DesiredStatus == "run") | .ID'); do steppe alloc exec -i=false "$id" cat /version; done
}
digest() { cat "$storage/docker/registry/v2/repositories/library/app/_manifests/tags/latest/current/link"; }
image_of() { curl -s "$STEPPE_ADDR/v1/job/app" | jq -r '.TaskGroups[0].Tasks[0].Config.image'; }
first=$(digest)
expect_text "alloc status shows the digest" "^Digest += $first" steppe alloc status "$(alloc_of app)"
expect_text "a tag that has not moved changes nothing" 'has not moved' steppe job redeploy app

publish two
steppe node eligibility -self -disable >/dev/null
expect_text "redeploy pins the new digest" "app:latest@$(digest)" steppe job redeploy -detach app
deployment() { curl -s "$STEPPE_ADDR/v1/job/app/deployment" | jq -r "$1"; }
until_text "in a deployment" '^1$' deployment .JobVersion
steppe deployment fail -detach "$(deployment .ID)" >/dev/null
until_text "auto_revert pins the former one" "@$first" image_of
steppe node eligibility -self -enable >/dev/null
until_text "and succeeds" '^2 successful' deployment '"\(.JobVersion) \(.Status)"'

expect "a redeployment succeeds" steppe job redeploy app
expect_text "with the new image everywhere" '^twotwo$' versions
expect_text "while other jobs keep the node's copy of the tag" "app:latest +${first:0:15}" steppe container image list
expect "a revert to the version with the tag" steppe job revert app 0
expect_text "runs the former image" '^oneone$' versions

# ---- Images and volumes ----
expect_text "images are listed with their tasks" 'library/bare:1 +sha256:.* 1 +now' steppe container image list
expect_text "pull" 'Pulled docker.io/library/busybox:latest: sha256:' steppe container image pull busybox
expect_text "prune spares recent images" 'No unused' steppe container image prune -unused-for 1h
until_text "and removes unused ones" "Removed .*app@$(digest)" steppe container image prune
expect_text "but none in use" '^oneone$' versions
kill "$registry_pid"
refused "a pull needs the registry, though the node has a copy" 'Failed to pull' steppe container image pull bare:1

expect_text "volumes are listed" "^kept +default +${keeper:0:8}" steppe container volume list
refused "one in use stays" 'in use by allocation' steppe container volume remove kept
refused "a namespace is no path" 'not the name of a namespace' steppe container volume remove -namespace .. layers
steppe job stop -detach keeper >/dev/null
until_text "an unused one is removed" '^Removed kept' steppe container volume remove kept
expect_text "for good" 'No named volumes' steppe container volume list

# ---- Rights ----
stop_agent
echo 'acl { enabled = true }' >>agent.hcl
"$bin/steppe" agent -http-port "$port" -server -client -data-dir "$data" -bind 127.0.0.1 -config agent.hcl >>agent.log 2>&1 &
agent_pid=$!
until_text "ACLs are on" '"SecretID"' steppe acl bootstrap -json
STEPPE_TOKEN=$(jq -r .SecretID out); export STEPPE_TOKEN
steppe acl policy apply exec - >/dev/null <<<'namespace "default" { capabilities = ["read-job", "alloc-exec"] }'
STEPPE_TOKEN=$(steppe acl token create -policy exec -json | jq -r .SecretID)
until_text "alloc-exec may debug" '^uid=1234' debug -image busybox:1 "$bare" id
refused "but not as another user" 'needs the capability alloc-node-exec' debug -user 0 "$bare"
refused "nor exec" 'needs the capability alloc-node-exec' steppe alloc exec -i=false -user 0 "$bare" /sleep 0
refused "nor copy" 'needs the capability alloc-node-exec' steppe alloc cp -user 0 "$bare:/note" got
end_test
