#!/usr/bin/env bash
# Forwarding to stand-in receivers: for the node and by a task's `logging` block, what the node refuses, and a dead receiver.
images=busybox
. "$(dirname "$0")/../lib/container.sh"
receive() { python3 /src/tests/integration/programs/log_receiver.py "$1" 127.0.0.1 "${@:2}" >"$work/got-$2" 2>/dev/null & started+=($!); }
logging() { printf 'logging {\n type = "%s"\n config = { %s }\n}\n' "$1" "$2"; }
counter() { get "$STEPPE_ADDR/v1/metrics?format=prometheus" | awk -v name="steppe_logs_$1" -v to="$2" 'index($1, name) == 1 && index($1, to) {print $2}'; }

configure
cat >>"$work/agent.hcl" <<HCL
logs {
  allowed_receivers = ["tcp://127.0.0.1:60?", "http://127.0.0.1:3101"]
  forward "tls" {
    address = "tcp+tls://127.0.0.1"
    ca_file = "$work/tls.crt"
  }
  forward "central" {
    address = "http://me:sesame@127.0.0.1:3100"
    tenant  = "home"
    labels  = { site = "attic" }
  }
}
HCL
sed 's,http://me,ftp://me,' "$work/agent.hcl" >"$work/wrong.hcl"
refused "a wrong address is refused" 'logs.forward "central": the address must begin with' steppe config validate "$work/wrong.hcl"
receive loki 3100; receive loki 3101; receive syslog 601; receive syslog 700
openssl req -x509 -newkey ed25519 -nodes -subj /CN=logs -addext subjectAltName=IP:127.0.0.1 -keyout "$work/tls.pem" -out "$work/tls.crt" 2>/dev/null
cat "$work/tls.crt" >>"$work/tls.pem"
receive syslog 6514 "$work/tls.pem"
start_node

# shellcheck disable=SC2016 # the node interpolates it
job own "$(script 'echo oops >&2'; logging syslog 'syslog-address = "tcp://127.0.0.1:601", tag = "${NOMAD_JOB_NAME}", syslog-facility = "local0", env = "A"')"
job pushed "$(script 'echo pushed'; logging loki 'loki-url = "http://127.0.0.1:3101/loki/api/v1/push", loki-external-labels = "team=a,job=forged"')"
job barred "$(script 'echo barred'; logging syslog 'syslog-address = "tcp://127.0.0.1:700"')"
job late "$(script 'seq 3'; logging syslog 'syslog-address = "tcp://127.0.0.1:602"')"

until_text "the node's receiver gets a task's lines" \
  '^/loki/api/v1/push home Basic bWU6c2VzYW1l .*job=barred,.*site=attic,source=task,stream=stdout,task=t [0-9]{19} barred$' cat "$work/got-3100"
until_text "and the agent's" 'source=agent .*Steppe agent started' cat "$work/got-3100"
no_match "the receiver's password is not shown" sesame "$work/agent.log" <(get "$STEPPE_ADDR/v1/agent/self")
until_text "a logging block sends to syslog" '^<131>1 .* node own - - \[.*job="own".*\] oops$' cat "$work/got-601"
until_text "or to Loki" 'job=pushed,.*team=a [0-9]+ pushed$' cat "$work/got-3101"
until_text "an option without effect is named" 'logging options have no effect: env$' events_of own
until_text "a receiver that the node does not allow is named" 'tcp://127.0.0.1:700 is not in the node.s logs.allowed_receivers' events_of barred
no_match "and gets nothing" . "$work/got-700"

until_text "a task ends while its receiver is dead" '^complete$' status_of late
until_text "the errors are counted" '^[1-9]' counter send_errors :602
stop_agent
receive syslog 602
start_node
late_lines() { awk '{print $NF}' "$work/got-602" | paste -sd ' '; }
until_text "the next agent delivers its lines" '^1 2 3$' late_lines
expect_text "and repeats none" '^1$' grep -c oops "$work/got-601"

# Lines of 1 KiB, so that each file has 1,024. The agent pauses meanwhile, which makes its estimate exact.
# shellcheck disable=SC2016 # the task's shell expands it
job flood "$(script 'until rm /local/go 2>&-; do sleep 0.1; done; yes $(printf %01023d 0) | head -n 10240'; logging syslog 'syslog-address = "tcp://127.0.0.1:603"')" 'logs {
  max_files     = 2
  max_file_size = 1
}'
until_text "a task is about to flood" '^running$' status_of flood
flood=$data/alloc/$(alloc_of flood)
kill -STOP "$agent_pid"
touch "$flood/t/local/go"
until_text "it writes ten files" 't.stdout.9' ls "$flood/alloc/logs"
kill -CONT "$agent_pid"
until_text "a dead receiver does not block a flood" '^complete$' status_of flood
until_text "lines that rotate away are counted" '^[1-9]' counter dropped_lines :603
receive syslog 603
accounted() { echo $(($(counter dropped_lines :603) + $(wc -l <"$work/got-603"))); }
until_text "each line is delivered or counted" '^10240$' accounted
until_text "syslog over TLS gets batch after batch" '^[0-9]{4}' grep -c 'job="flood"' "$work/got-6514"
expect_text "without an error" '^0$' counter send_errors tls
end_test
