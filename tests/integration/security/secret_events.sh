#!/usr/bin/env bash
# No field of a job carries a secret into an event or a condition, and a configured service name stays in its namespace.
# shellcheck disable=SC2016,SC2034 # jobs expand their own variables, and lib/site.sh reads the settings
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh

form_cluster s1
must steppe var put nomad/jobs key=private-words
put_key app/key private-words

secret=$'secret "s" {\nprovider = "nomad"\npath = "nomad/jobs"\n}'
value='${secret.s.key}'
idle=$(shell 'exec sleep 600')
boxed=$(container 'exec sleep 600')
# row NAME DRIVER CONFIG [TASK] [GROUP]
names=()
row() {
  names+=("$1")
  job_file "$1" "$2" "$3" "$secret"$'\n'"${4:-}" "${5:-}"
  must steppe job run -detach -grant "$1.hcl"
}
from_template() { template "V=$1" secrets/env 'env = true'; }
check() { printf 'service {\nname = "checked"\nport = "p"\ncheck {\n%s\ninterval = "1s"\ntimeout = "5s"\n}\n}' "$1"; }
port=$'network {\nport "p" {}\n}\nupdate {\nmin_healthy_time = "1s"\nhealthy_deadline = "10s"\n}'

row artifact-source exec "$idle" "artifact { source = \"http://$gateway:5000/$value/a.tgz\" }"
row artifact-option exec "$idle" "artifact {
  source = \"http://$gateway:5000/v2/\"
  options { archive = \"$value\" }
}"
row command exec "command = \"/$value\""
row work-dir exec "$idle"$'\n'"work_dir = \"/$value\""
row user exec "$idle" "user = \"$value\""
row capability exec "$idle"$'\n'"cap_add = [\"$value\"]"
row image docker "image = \"$value:1\""
row entrypoint docker "$boxed"$'\n'"entrypoint = [\"$value\"]"
row bind docker "$boxed"$'\n'"volumes = [\"local/$value:/x\"]"
row device docker "$boxed"$'\n'"devices = [{ host_path = \"/dev/$value\" }]"
row template-source exec "$idle" "template {
  source      = \"local/$value\"
  destination = \"local/out\"
}"
row template-error exec "$idle" "$(template '{{ key "app/key" | parseInt }}')"
row template-wait exec "$idle" "$(template '{{ key (print "app/" (key "app/key")) }}')"
row check-path exec "$idle" "$(check $'type = "http"\n'"path = \"/$value\"")" "$port"
row check-output exec "$idle" "$(check $'type = "script"\ncommand = "ls"\n'"args = [\"$value\"]")" "$port"

# These have other sources than a `secret` block.
secret=
row variable exec 'command = "/${V}"' "$(from_template '{{ (nomadVar "nomad/jobs").key }}')"
row key exec 'command = "/${V}"' "$(from_template '{{ key "app/key" }}')"
row derived exec 'command = "/${V}"' "$(from_template '{{ key "app/key" | base64Encode }}')"
row identity exec "$idle" "identity { env = true }
artifact { source = \"http://$gateway:5000/\${NOMAD_TOKEN}\" }"

for name in "${names[@]}"; do
  until_text "$name is redacted" '<redacted>' events_of "$name"
  api "job/$name/allocations" >>shown
done
api 'conditions?pending=true' >>shown
expect "no allocation and no condition has a secret" not grep -Eio '.{60}(private-words|cHJpdmF0ZS13|eyJhbGci)' shown

secret=$'secret "db" {\nprovider = "nomad"\npath = "nomad/jobs/typo"\n}\n'
must steppe var put nomad/jobs/typo pasword=private-words
submit typo exec "$(shell 'echo got $WORD; exec sleep 600')" "$secret"'env { WORD = "${secret.db.password}" }'
until_text "a task waits for a missing item" 'item "password" of the variable nomad/jobs/typo: it has only "pasword"' \
  conditions_of typo
must steppe var put -force nomad/jobs/typo password=private-words
until_text "and starts when it is there" '^got private-words$' output_of typo

job_file label docker "$boxed"$'\nauth {\nusername = "me"\npassword = "${secret.bd.password}"\n}' "$secret"
expect_text "a wrong label is refused" 'secret.bd.password.*secret blocks: "db"' steppe job validate label.hcl

must steppe namespace apply guest
job_file chat exec "$idle" '' $'service {\nname = "chat"\naddress = "10.96.0.254"\n}'
must steppe job run -detach -namespace guest chat.hcl
must steppe notify set -type slack plain http://chat.service.consul:5000/hook
must steppe notify set -type slack chosen http://chat.service.guest.ns.consul:5000/hook
until_text "a name that gives its namespace is reached" 404 steppe notify test chosen
expect_text "one without does not lead there" 'write chat.service.NAMESPACE.ns.consul' steppe notify test plain

submit fetch exec "$idle" 'artifact { source = "http://chat.service.consul:5000/v2/" }'
must steppe job run -detach -namespace guest fetch.hcl
submit pull docker 'image = "chat.service.consul:5000/library/busybox"'
for job in fetch pull; do until_text "nor does a $job in default" 'write chat.service.NAMESPACE' events_of $job; done
until_text "a job fetches from its own namespace" running query 'job/fetch/allocations?namespace=guest' '.[].ClientStatus'
end_test
