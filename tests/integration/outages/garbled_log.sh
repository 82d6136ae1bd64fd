#!/usr/bin/env bash
# A garbled page at the end of Raft's log costs at most the last write, and health says so.
. "$(dirname "$0")/../lib/site.sh"
form_cluster s1
for number in $(seq 20); do must api "var/v$number" -f -X PUT -d '{"Items":{"a":"b"}}'; done
stop_agent_on s1 KILL

# This garbles the page of the last batch, and takes away the unsynced mark behind it.
must on s1 python3 -c 'import glob, os
with open(max(glob.glob("/var/lib/steppe/server/raft/log-*")), "r+b") as log:
    used = len(log.read().rstrip(b"\0"))
    log.seek((used - 33) // 4096 * 4096)
    log.write(os.urandom(4096) + bytes(4096))'
start_agent_on s1
await api vars -f

expect "at most the last write is gone" test "$(query vars length)" -ge 19
expect "the log has a warning" grep -q 'WARN.*garbled end of the raft log' s1/agent.log
expect "the bytes are kept" on s1 test -s /var/lib/steppe/server/raft/garbled-end
until_text "and it is a condition" 'server-log-damaged' steppe health
end_test
