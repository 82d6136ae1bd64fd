#!/usr/bin/env bash
# CSI with only a node plugin: a registered share is mounted, and its task restarts under a new agent without a server.
# shellcheck disable=SC2016 # tasks expand these
packages=python3-grpcio packages_in=grpc
. "$(dirname "$0")/../lib/container.sh"
share=$work/plugin/volumes/share
mkdir -p "$share/data"
touch "$share/password"

configure 'allow_privileged = true
    volumes { enabled = true }' 'servers = ["127.0.0.2"]'
"$bin/steppe" agent -server -bootstrap-expect 1 -data-dir "$work/server" -bind 127.0.0.2 >"$work/server.log" 2>&1 &
server=$!; started+=($!)
client=(-client -data-dir "$data" -bind 127.0.0.1 -config "$work/agent.hcl")
start_agent "${client[@]}"

job plugin "$(script "PYTHONPATH=/grpc/usr/lib/python3/dist-packages LD_LIBRARY_PATH=/grpc/usr/lib/$(uname -m)-linux-gnu \
    exec /usr/bin/python3 /plugin/csi_plugin.py /storage node --no-attach")
  privileged   = true
  network_mode = \"none\"
  volumes      = [\"/usr:/usr:ro\", \"/usr/lib:/lib:ro\", \"/usr/lib64:/lib64:ro\", \"$work/plugin:/storage\",
                  \"/cache/stand-ins/grpc:/grpc:ro\", \"/src/tests/integration/programs:/plugin:ro\"]" 'csi_plugin {
    id             = "store"
    type           = "node"
    health_timeout = "2m"
  }'
until_text "the plugin is healthy" '^store .* 0/0 +1/1' steppe plugin status || exit
expect "a share is registered" steppe volume register - <<'HCL'
type      = "csi"
id        = "share"
plugin_id = "store"
context { made-by = "csi_plugin" }
capability {
  access_mode     = "multi-node-multi-writer"
  attachment_mode = "file-system"
}
HCL

steppe cluster export "$work/folder" >/dev/null
expect "the plan of its export is empty" steppe cluster plan "$work/folder"
expect "it is deregistered" steppe volume deregister share
steppe var put share password=sesame >/dev/null
echo 'secrets { password = variable("share", "password", "default") }' >>"$work/folder/volumes/share.hcl"
printf sesame >"$share/password"
expect_text "the folder registers it, with a secret" '^Created CSI volume' steppe cluster apply -detach "$work/folder"
expect "and has no drift then" steppe cluster plan "$work/folder"
sed -i '/^secrets /d; s/^name .*/name = "renamed"/' "$work/folder/volumes/share.hcl"
expect_text "a change that omits the secret keeps it for the mounts below" '^Changed CSI volume' steppe cluster apply -detach "$work/folder"

attempts=1 job user "$(script 'echo start >>/data/notes; until rm /data/fail 2>/dev/null; do sleep 0.2; done; exit 1')" 'volume_mount {
    volume      = "v"
    destination = "/data"
  }' 'volume "v" {
    type            = "csi"
    source          = "share"
    access_mode     = "multi-node-multi-writer"
    attachment_mode = "file-system"
  }'
until_text "a task mounts it without a controller" '^1$' grep -c start "$share/data/notes" || { events_of user; exit; }
until_text "and runs" '^running$' status_of user

kill -KILL "$server"
kill_agent
"$bin/steppe" agent -http-port "$port" "${client[@]}" >>"$work/agent.log" 2>&1 &
agent_pid=$!
until_text "a new agent runs" '^2$' grep -c 'Steppe agent started' "$work/agent.log"
touch "$share/data/fail"
until_text "the task restarts without a server, and writes" '^2$' grep -c start "$share/data/notes"
end_test
