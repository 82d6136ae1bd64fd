#!/usr/bin/env bash
# (long) The mistakes of a first day on a secure cluster are each answered with their cause.
# shellcheck disable=SC2016,SC2034 # jobs expand their own variables, and lib/site.sh reads the settings
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh

server_settings=$short_heartbeats
form_cluster s1 c1
power_off c1
await node_is c1 down

idle=$(shell 'exec sleep 600')
script() { printf 'template {\ndata = "%s\\r\\nexit 3\\r\\n"\ndestination = "local/run.sh"\nperms = "755"\n}' "$1"; }
submit crlf exec 'command = "local/run.sh"' "$(script '#!/bin/sh')"
submit crlf-env docker $'image = "busybox"\ncommand = "/local/run.sh"' "$(script '#!/usr/bin/env sh')"
submit crlf-argument exec $'command = "sh"\nargs = ["local/run.sh"]' "$(script 'set -e')"
submit words exec 'command = "/bin/sleep 600"'
submit words-boxed docker $'image = "busybox"\ncommand = "sleep 600"'
submit bind docker "$(container 'cat /app.conf')"$'\nvolumes = ["local/ap.conf:/app.conf"]' "$(template x local/app.conf)"
submit vault exec "$idle" 'vault {}'
submit provider exec "$idle" "$(template '{{ range nomadService "db" }}{{ .Port }}{{ end }}')"
submit db exec "$idle" '' 'service { name = "db" }'
submit pinned exec "$idle" '' $'constraint {\nattribute = "${node.unique.name}"\nvalue = "c1"\n}'
submit prestart exec "$idle" 'lifecycle { hook = "prestart" }' "update {
  min_healthy_time = \"1s\"
  healthy_deadline = \"3s\"
}
task \"main\" {
  driver = \"exec\"
  config { command = \"true\" }
}"

while read -r job cause; do until_text "$job: $cause" "$cause" conditions_of "$job"; done <<'TABLE'
crlf run.sh has Windows line ends
crlf-env run.sh has Windows line ends
crlf-argument run.sh has Windows line ends
words arguments in `args`
words-boxed arguments in `args`
bind bind source local/ap.conf did not exist
vault no Vault is configured
provider has the provider consul.*function `service`
pinned node c1 suits it, but is down
prestart has not ended.*sidecar = true
TABLE

must steppe namespace apply shop
submit shop exec "$(shell 'exec sleep 600')"
job_file front exec "$(shell 'exec sleep 600')"
must steppe job run front.hcl -detach -namespace shop
expect "options may follow a name" steppe job stop front -namespace shop -purge -detach
expect_text "and have their effect" '^0$' query 'jobs?namespace=shop' length
expect_text "all names are checked first" 'No job was stopped' steppe job stop shop no-such-job
expect_text "neither command has stopped another job" '^false$' query job/shop .Stop

expect_text "a token's lifetime names its limit" token_max_expiration_ttl steppe acl token create -type management -ttl 9000h
without_sudo() { on s1 setpriv --reuid 4321 --regid 4321 --clear-groups env -i HOME=/nonexistent "$bin/steppe" "$@"; }
for command in status 'node status' health 'job run db.hcl' 'job status db' 'var list' 'cluster token create -role client' 'context env'; do
  # shellcheck disable=SC2086 # it is a list of words
  expect_text "$command names sudo" sudo without_sudo $command
done
end_test
