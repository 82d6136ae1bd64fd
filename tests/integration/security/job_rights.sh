#!/usr/bin/env bash
# (long) On a secure cluster a job learns which rights it lacks, is granted them, and goes on without being submitted again.
# shellcheck disable=SC2016,SC2034 # jobs expand their own variables, and lib/site.sh reads the settings
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh

form_cluster s1 s2 s3
put_key site/domain example.test
put_key app/level debug
must steppe var put shared/db password=sesame
deployer=$(token_with deployer 'namespace "default" { policy = "write" }')

show=$(shell 'cat local/out; exec sleep 600')
on_s2=$'constraint {\nattribute = "${node.unique.name}"\nvalue = "s2"\n}'
mesh() { printf 'network { mode = "bridge" }\nservice {\nname = "%s"\nport = "9001"\nconnect {\nsidecar_service {\nproxy {\n%s\n}\n}\n}\n}\n' "$@"; }
# Runs the last command that the job's first denial names.
follow_advice() { eval "$(conditions_of "$1" | grep -m 1 '^[a-z]*-denied' | awk -F'`' '{ print $(NF - 1) }')"; }
denials() { conditions_of "$1" | grep -c '^[a-z]*-denied'; }

submit list exec "$show" "$(template '{{ range ls "site" }}{{ .Value }}{{ end }}')" "$on_s2"
submit waits exec "$show" "$(template '{{ key "app/level" }} {{ (nomadVar "shared/db").password }}')"
submit button exec "$show" "$(template '{{ (nomadVar "shared/db").password }}')"
submit asks exec "$(shell 'while sleep 1; do
  curl -s --unix-socket secrets/api.sock -H "X-Nomad-Token: $NOMAD_TOKEN" localhost/v1/nodes
done')" 'identity { env = true }'
submit api docker "$(container 'echo hello >/local/index.html; exec httpd -f -p 9001 -h /local')" '' "$(mesh api '')"
submit web docker "$(container 'while sleep 1; do wget -qO- 127.0.0.1:8080; done')" '' \
  "$(mesh web $'upstreams {\ndestination_name = "api"\nlocal_bind_port = 8080\n}')"
submit clear docker "$(container 'while sleep 1; do wget -qO- api.virtual.consul; done')" '' "$(mesh clear 'transparent_proxy {}')"

expect_text "a plan names a key" 'may not read the key app/level' steppe job plan -token "$deployer" waits.hcl
expect_text "a variable" 'may not read the variable shared/db' steppe job plan waits.hcl
expect_text "and an upstream" '"web" may not call "api"' steppe job plan web.hcl
expect_text "it shows the policy" 'path "kv:site/\*" \{ capabilities = \["read"\]' steppe job plan -grant list.hcl
expect_text "a team grants only what it may read" 'may not read the key app/level. A policy gives that' steppe job run -token "$deployer" -grant waits.hcl
expect_text "and no intentions" 'operator:write' steppe job run -token "$deployer" -grant web.hcl
expect_text "so nothing was created" '^1$' query acl/policies length

until_text "a list that a follower has filtered is a condition" 'access-denied: .* keys site/\*.*incomplete' conditions_of list
until_text "a denied key is one" 'access-denied: .* key app/level.*job grant waits' conditions_of waits
until_text "a denied route is one" 'access-denied: .* node:read' conditions_of asks
until_text "a denied upstream is one" 'call-denied: .*intention create web api' conditions_of web
until_text "a call through a transparent proxy is one" 'call-denied: .*intention create clear api' conditions_of clear
expect_text "what a task only asked for is not granted" 'has all the rights' steppe job grant asks

for job in list asks clear; do expect "the command in the condition of $job works" follow_advice $job; done
refused "a run with a stale index is refused" 'modify index' steppe job run -check-index 1 -grant waits.hcl
lacks "and grants nothing" Created cat "$work/out"
expect "a registered job is granted its rights" steppe job grant waits
expect "so is one that is run" steppe job run -detach -grant web.hcl
job_file planned exec "$show" "$(template '{{ key "app/level" }}')"
expect "the UI has a button for both" env STEPPE_ADDR="$NOMAD_ADDR" node /src/agent/ui/tests/rights.js button planned.hcl
reader=$(token_with reader 'namespace "default" { policy = "write" variables { path "shared/*" { capabilities = ["read"] } } }')
job_file team exec "$show" "$(template '{{ (nomadVar "shared/db").password }} {{ (nomadVar "db@other").password }}')"
expect "it makes tokens, and lets a team grant" env STEPPE_ADDR="$NOMAD_ADDR" node /src/agent/ui/tests/teams.js "$reader" team.hcl

while read -r job text; do
  until_text "$job gets what it lacked" "$text" output_of "$job"
  until_text "and its condition ends" '^0$' denials "$job"
  expect_text "in its first allocation" '^1$' query "job/$job/allocations" length
done <<'TABLE'
list example.test
waits debug sesame
button sesame
planned debug
asks "Name":"s1"
web hello
clear hello
TABLE

must steppe intention create -deny web api
expect_text "a deny is not overridden" 'Not granted: .*an intention denies it' steppe job grant web
until_text "and is a condition" 'an intention denies it' conditions_of web

rebooter=$(token_with rebooter 'agent { policy = "write" }')
for route in 'GET config' 'PUT config' 'PUT install' 'PUT wipe'; do
  NOMAD_TOKEN=$rebooter expect_text "the right to reboot is not enough for $route" 'Permission denied' \
    api "machine/${route#* }" -X "${route% *}" -d '{}'
done
end_test
