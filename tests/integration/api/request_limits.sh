#!/usr/bin/env bash
# Requests that would hold up the leader, or take all the room for bodies, are refused before the work.
# shellcheck source=tests/integration/lib/agent.sh
. "$(dirname "$0")/../lib/agent.sh"
start_agent -dev
put() { curl -s -w ' %{http_code}' -X PUT --data-binary "@$work/body" "$STEPPE_ADDR/v1/$1"; }
job_of() {
  jq -cn --argjson n "$1" '{Job: {ID: "many", Type: "batch", Datacenters: ["nowhere"], TaskGroups:
    [range($n) | {Name: "g\(.)", Tasks: [{Name: "t", Driver: "raw_exec", Config: {command: "/bin/true"}}]}]}}' >"$work/body"
}
job_of 3000
expect_text "a job of thousands of tasks is taken" ' 200$' put jobs
job_of 150000
expect_text "one that could never be stored is refused" ' 413$' put jobs
jq -cn '{Items: [range(60000) | {key: tostring, value: ""}] | from_entries}' >"$work/body"
expect_text "a huge variable is refused" 'limited to 64KiB.* 400$' put var/huge

uploads() {
  python3 - "$port" <<'PY'
import select, socket, sys

def upload(source, announced, sent):
    to = socket.create_connection(("127.0.0.1", int(sys.argv[1])), 60, (source, 0))
    to.sendall(b"PUT /v1/jobs HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n" % announced)
    try:
        to.sendall(b" " * sent)
    except OSError:
        pass
    return to

def status(to):
    return to.recv(12).decode()[-3:]

unread = status(upload("127.0.0.2", 32 << 20, 0))
stalled = [upload("127.0.0.2", 9 << 20, (8 << 20) + 1000) for _ in range(2)]
beyond = status(select.select(stalled, [], [], 60)[0][0])
print(unread, beyond, status(upload("127.0.0.3", 9 << 20, 9 << 20)))
PY
}
expect_text "too large: unread; one host gets its share; another is still heard" '^413 429 400$' uploads
end_test
