#!/usr/bin/env bash
# An edge node holds sparse output in memory, batches it for Loki on one connection, and loses no line for syslog.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
receive() { python3 /src/tests/integration/programs/log_receiver.py "$1" "$gateway" "${@:2}" >"$1.out" 2>"$1.err" & disown; }
openssl req -x509 -newkey ed25519 -nodes -subj /CN=logs -addext "subjectAltName=IP:$gateway" -keyout tls.pem -out tls.crt 2>/dev/null
cat tls.crt >>tls.pem
receive loki 3100 tls.pem
receive syslog 6514 tls.pem

form_cluster s1
must steppe node eligibility -disable "$(node_id s1)"
agent_settings="logs {
  write_interval = \"6s\"
  forward \"loki\" {
    address        = \"https://$gateway:3100\"
    ca_file        = \"$work/tls.crt\"
    sources        = [\"tasks\"]
    batch_interval = \"3s\"
  }
  forward \"syslog\" {
    address        = \"tcp+tls://$gateway\"
    ca_file        = \"$work/tls.crt\"
    sources        = [\"tasks\"]
    batch_interval = \"0s\"
  }
}"
client_settings=$'edge = true\nedge_ping_interval = "2s"' join_hosts c1
sed 's/"3s"/"soon"/' c1/config/site.hcl >wrong.hcl
expect_text "a wrong interval is refused" 'forward "loki": batch_interval is "soon"' steppe config validate wrong.hcl

submit app docker "$(container 'trap "echo the end; exit" TERM; i=0
while :; do echo "reading $((i += 1))"; echo $i >>/secrets/count; sleep 0.3; done')"
await runs_on app c1
directory=/var/lib/steppe/alloc/$(live app ID)
printed() { on c1 tail -n 1 "$directory/t/secrets/count"; }
in_file() { on c1 grep -c reading "$directory/alloc/logs/t.stdout.0"; }
# lags: sets $count to a number of lines that the task has printed and its file lacks.
lags() { count=$(printed) && [ "$count" -gt $(($(in_file) + 3)) ]; }
has_all() { [ "$(grep -o 'reading [0-9]*$' "$1.out" | sort -u | wc -l)" -ge "$2" ]; }

await lags
ok "sparse output waits in memory"
expect_text "alloc logs has it all the same" "^reading $count$" steppe alloc logs "$(live app ID)"
await lags
expect_text "and so has a search" "reading $count$" steppe log search "reading $count"
await lags
await has_all loki "$count"
ok "it is written and forwarded by itself"
expect_text "Loki got compressed batches" '^push gzip of ([5-9]|[1-9][0-9]+) lines' cat loki.err
expect_text "on one connection" '^1$' grep -c '^connection' loki.err

# The lines enter the socket's buffer, and the agent that ends in order saves how far it has got.
cut_link c1
count=$(($(printed) + 5))
has_written() { [ "$(in_file)" -ge "$count" ]; }
is_unacknowledged() { on c1 ss -Htn dport = 6514 | awk '$3 > 0' | grep -q .; }
await has_written
await is_unacknowledged
stop_agent_on c1
set_address c1 10.96.0.77
restore_link c1
start_agent_on c1
for receiver in syslog loki; do
  await has_all $receiver "$count"
  expect "$receiver gets each line that was written without a link" \
    diff <(seq "$count") <(grep -o 'reading [0-9]*$' $receiver.out | cut -d ' ' -f 2 | sort -nu | head -n "$count")
done

await lags
must steppe job stop -detach app
until_text "the task's end writes the rest" 'the end' cat syslog.out
end_test
