#!/usr/bin/env bash
# With ACLs, a job gets neither the agent's ports nor the credentials in its environment, unless the node allows that.
# shellcheck disable=SC2016,SC2034 # jobs expand their own variables, and lib/site.sh reads the settings
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh

client_settings='options = { "env.allowlist" = "SITE_*", "port.allowlist" = "8600,2223" }'
HTTPS_PROXY=http://me:private-words@$gateway:3128 NO_PROXY='*' BACKUP=private-words SITE_TOKEN=allowed form_cluster s1

submit plain exec "$(shell 'env; exec sleep 600')" 'env { COPY = "${HTTPS_PROXY} ${BACKUP}" }'
submit boxed docker "$(container 'cat /local/out; exec sleep 600')" \
  "$(template 'HTTPS_PROXY={{ env "HTTPS_PROXY" }} {{ env "BACKUP" }} {{ env "SITE_TOKEN" }}')"
for job in plain boxed; do
  until_text "$job gets the proxy's address" "HTTPS_PROXY=http://$gateway:3128" output_of $job
  expect_text "and what the node allows" allowed output_of $job
  lacks "but no other credential" private-words output_of $job
done
expect_text "the log names what is withheld" 'env.allowlist.*BACKUP.*HTTPS_PROXY' cat s1/agent.log

for number in 2222 2223; do must on s1 busybox httpd -p $number -h /srv; done
for number in 4646 4647 8500 8600 2222 2223; do
  submit port-$number exec "$(shell 'exec sleep 600')" '' "network {
    mode = \"bridge\"
    port \"p\" { static = $number }
  }"
done
for number in 4646 4647 8500; do
  until_text "port $number is refused" "p=$number, a port of the node's agent" steppe job status port-$number
done
until_text "health says so" "4646, a port of the node's agent" conditions_of port-4646
until_text "a program of the host keeps its port" 'already in use by busybox.*port.allowlist' events_of port-2222
for number in 8600 2223; do until_text "the node allows port $number" '^s1$' live port-$number NodeName; done
end_test
