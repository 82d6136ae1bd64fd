#!/usr/bin/env bash
# `operator debug` writes what a bug report needs, and none of the secrets that are planted in the cluster.
. "$(dirname "$0")/../lib/site.sh"
export DATABASE_URL=PLANTED-environment
client_settings='meta { wallet = "PLANTED-meta" }
options { own = "PLANTED-option" }' agent_settings="
consul { token = \"PLANTED-consul\" }
logs {
  forward \"loki\" { address = \"http://me:PLANTED-loki@$gateway:1\" }
}" form_cluster s1 c1

must steppe var put nomad/jobs/leaky word=PLANTED-variable
must steppe notify set -type slack -header 'Authorization: PLANTED-header' chat "http://$gateway:1/PLANTED-hook"
must steppe node meta apply -node-id "$(node_id c1)" pool=PLANTED-dynamic
printf 'profile "web" {}\nfile "/etc/steppe/a" { content = "PLANTED-profile" }\n' >web.hcl
must steppe machine profile apply web.hcl
must steppe job run -detach - <<HCL
job "leaky" {
  meta { licence = "PLANTED-job-meta" }
  group "prints" {
    restart { attempts = 0 }
    task "t" {
      driver = "docker"
      env { PASS = "PLANTED-env" }
      template {
        destination = "secrets/word"
        data        = "{{ with nomadVar \"nomad/jobs/leaky\" }}{{ .word }}{{ end }}"
      }
      config {
        image = "busybox:1"
        args  = ["sh", "-c", "echo PLANTED-argument \$PASS | cat - /secrets/word >&2; exit 3"]
      }
    }
  }
  group "mistyped" {
    task "t" {
      driver = "docker"
      config {
        image   = "busybox:1"
        command = "echo -pPLANTED-command"
      }
    }
  }
  group "fetches" {
    task "t" {
      driver = "docker"
      artifact { source = "http://me:PLANTED-password@$gateway:1/file?signature=PLANTED-query" }
      config { image = "busybox:1" }
    }
  }
}
HCL
until_text "health quotes the task's secrets" 'PLANTED-variable' steppe health
until_text "and a command line" 'PLANTED-command' steppe health
until_text "a download has failed" 'Failed Artifact Download' events_of leaky
expect "a notification has failed" not steppe notify test chat

{
  printf '%s\n' PLANTED 'PRIVATE KEY' steppe1- "$NOMAD_TOKEN"
  query agent/keyring/list '.Keys | keys[]'
  steppe_on s1 operator root keyring recovery-key /var/lib/steppe
} | grep . >secrets
expect "the cluster's own secrets are known" test "$(wc -l <secrets)" -ge 6

unpack() { mkdir "$1" && steppe operator debug -output "$1.tgz" "${@:2}" && tar -xzf "$1.tgz" -C "$1" --strip-components 1; }
expect_text "it writes an archive" 'details of 2 node' unpack whole
expect_text "that only its owner reads" '^600$' stat -c %a whole.tgz
expect "all parts were read" not grep 'not read' whole/summary.txt
expect "and are JSON" find whole -name '*.json' -exec jq empty {} +
expect "it holds no secret" not grep -rFf secrets whole

c1=nodes/$(node_id c1 | cut -c 1-8)
while read -r file text; do expect "$file has $text" grep -q "$text" "whole/$file.json"; done <<TABLE
cluster/health exited with code 3
cluster/allocations Failed Artifact Download
agent/configuration /var/lib/steppe
cluster/profiles web.hcl
agent/metrics Gauges
$c1/node cpu.arch
$c1/node steppe.version
$c1/log INFO
$c1/stats Memory
TABLE

expect_text "an existing file is kept" 'exists' steppe operator debug -output whole.tgz
expect_text "a wrong node is named" 'no node has the name or id "nowhere"' steppe operator debug -node-id nowhere
stop_agent_on c1
expect_text "a node that does not answer is left out" '1 part.* could not be read' unpack partial -node-id c1
expect "and named" grep "$c1/log was not read" partial/summary.txt
end_test
