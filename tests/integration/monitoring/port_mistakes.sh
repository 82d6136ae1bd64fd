#!/usr/bin/env bash
# (long) Mistakes with ports are refused with their line or named by health, and `job run` does not wait in silence.
# shellcheck disable=SC2016 # jobs expand their own variables
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
form_cluster s1

# network MODE PORT-KEYS
network() { printf 'network {\nmode = "%s"\nport "http" {\n%s\n}\n}' "$1" "$2"; }
listed() { container "$1"; printf '\nports = ["%s"]' "${2:-http}"; }
submit no-to docker "$(listed 'exec httpd -f -p 80')" '' "$(network host 'static = 8080')"
submit wrong-to docker "$(container 'exec httpd -f -p 80')" '' "$(network bridge 'to = 81')"
submit loopback docker "$(listed 'exec httpd -f -p 127.0.0.1:80')" '' "$(network host 'to = 80')"
submit late docker "$(listed 'httpd -p 81; until [ -e /local/go ]; do sleep 0.2; done; exec httpd -f -p 80')" '' "$(network host 'to = 80')"
submit right docker "$(listed 'exec httpd -f -p $NOMAD_PORT_http')" '' "$(network host '')"
submit exits exec "$(shell 'exit 3')"

job_file docker-form docker "$(listed true 8080:80)"
line=$(grep -n 8080:80 docker-form.hcl | cut -d: -f1)
expect_text "Docker's form is refused with its line" "^docker-form.hcl:$line,.*Unknown port" steppe job validate docker-form.hcl
expect_text "and the right one" 'static = 8080' steppe job run docker-form.hcl
job_file typo docker "$(listed true)" '' "$(network host 'to = 80')"
steppe job run -output typo.hcl | jq '.Job.TaskGroups[0].Tasks[0].Config.ports = ["htpp"]' >typo.json
expect_text "the API refuses a mistyped label" 'Did you mean "http"' steppe operator api -X PUT /v1/jobs <typo.json
job_file unread docker "$(listed true 8080:80)" '' "$(network bridge 'to = 80')"
expect "a job that runs in spite of it is accepted" steppe job validate unread.hcl
submit stored docker "$(listed true 8080:80)" '' 'count = 0'
expect "a stored job with such a port can be scaled" steppe job scale -detach stored g 1
await steppe job scale -detach stored g 0
expect "and reverted" steppe job revert -detach stored 1

# These two jobs keep the default retries. Without them, a deployment may fail before the command first looks at it.
printf 'job "hopeless" {\ntask "t" {\ndriver = "docker"\nconfig {\n%s\n}\n}\n}\n' \
  $'image = "busybox:1"\nports = ["${node.datacenter}"]' >hopeless.hcl
expect_text "job run ends when only a change can help" 'cannot start as it is written' timeout 100 "$bin/steppe" job run hopeless.hcl
printf 'job "no-tag" {\ntask "t" {\ndriver = "docker"\nconfig { image = "busybox:none" }\n}\n}\n' >no-tag.hcl
"$bin/steppe" job run no-tag.hcl >no-tag.out 2>&1 &
waiting=$!
until_text "otherwise it says how long it waits" 'Waiting for up to 10m0s.*Ctrl-C is safe' cat no-tag.out
kill $waiting

until_text "a forgotten to is named" 'port-silent: .*8080 inside because it has no `to`.*listens on 80.*`to = 80`' conditions_of no-to
until_text "so is a wrong one in bridge mode" 'port-silent: .*81 inside.*`to = 80`' conditions_of wrong-to
until_text "and a program on the loopback address" 'port-silent: .*only on 127.0.0.1' conditions_of loopback
until_text "and one that does not listen yet" port-silent conditions_of late
must steppe alloc exec -job late touch /local/go
await not eval 'conditions_of late | grep port-silent'
lacks "a port with a listener has no note" port-silent conditions_of right

until_text "a notice about the host is no part of a task's failure" 'exited with code 3\.' conditions_of exits
end_test
