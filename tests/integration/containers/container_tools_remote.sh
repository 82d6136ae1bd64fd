#!/usr/bin/env bash
# (long) The container tools and the web UI through a server that is not the container's node.
. "$(dirname "$0")/../lib/container.sh"
cd "$work" || exit 1
python3 /src/tests/integration/programs/tool_images.py "$storage" one
configure '' 'servers = ["127.0.0.1:4647"]'
echo 'ports { rpc = 4647 }' >server.hcl
"$bin/steppe" agent -client -http-port 4746 -data-dir "$data" -bind 127.0.0.1 -config agent.hcl >client.log 2>&1 &
started+=($!)
start_agent -server -bootstrap-expect 1 -data-dir "$work/server" -bind 127.0.0.1 -config server.hcl

job app "$(image=app script 'exec sleep 600')" 'kill_signal = "SIGKILL"'
driver='exec' job plain 'command = "sleep"
  args = ["600"]'
until_text "a container runs" running status_of app
until_text "and an exec task" running status_of plain
app=$(alloc_of app); node=$(steppe node status -quiet)
digest=$(cat "$storage/docker/registry/v2/repositories/library/app/_manifests/tags/latest/current/link")

expect "the web UI shows image and digest" node /src/agent/ui/tests/container.js "$app" docker.io/library/app:latest "$digest"
expect_text "the node's images" "$digest" steppe container image list -node-id "$node" -json
expect_text "pull" '^Pulled' steppe container image pull -node-id "$node" bare:1
expect_text "prune" 'Removed .*bare:1' steppe container image prune -node-id "$node"
refused "volume remove" 'not found' steppe container volume remove -node-id "$node" absent
expect_text "debug" '^one' steppe alloc debug -i=false "$app" cat version

head -c 50000000 /dev/urandom >large
expect "50 MB are copied in" steppe alloc cp large "$app:/"
expect "and out" steppe alloc cp "$app:/large" back
expect "unchanged" cmp large back
refused "a refusal arrives while the file is being sent" 'No such file' steppe alloc cp large "$app:/absent/large"
expect "an exec task takes files too" steppe alloc cp -job server.hcl plain:/local
expect_text "and sees them" '^ports' inside plain cat /local/server.hcl

python3 /src/tests/integration/programs/tool_images.py "$storage" two
expect "redeploy" steppe job redeploy -detach app
until_text "runs the new image" '^two' inside app cat /version
end_test
