# Sourced after lib/service.sh: the manual's web app, and requests to it through whatever listens on port 8080.
# shellcheck disable=SC2154 # lib/agent.sh sets work
examples=/src/docs/examples
export STEPPE_TEST_TRIES=900

start_shop() {
  steppe var put nomad/jobs/shop password=sesame >/dev/null
  expect "the shop is accepted" steppe job run -detach $examples/shop.nomad.hcl
  expect "and $1" steppe job run -detach "$examples/$1.nomad.hcl"
  until_text "the shop is deployed" '^version 0 successful' deployment_of shop || { events_of shop; exit 1; }
  until_text "$1 serves a page from PostgreSQL" '^shop 1, from PostgreSQL 17' get http://127.0.0.1:8080/ || { events_of "$1"; exit 1; }
}

# Requests, one after the other, until end_requests. A line each in $work/requests: the status and the page's version.
begin_requests() {
  rm -f "$work/enough"
  python3 - "$work/enough" >"$work/requests" <<'PYTHON' &
import os, sys, time, urllib.request
for _ in range(100000):
    if os.path.exists(sys.argv[1]):
        break
    try:
        print(200, urllib.request.urlopen("http://127.0.0.1:8080/", timeout=20).read(6).decode())
    except OSError as error:
        print("failed", error)
    time.sleep(0.02)
PYTHON
  requester=$!; started+=($!)
}
end_requests() {
  touch "$work/enough"; wait "$requester"
  expect "requests were made" test "$(wc -l <"$work/requests")" -gt 100
  no_match "none of $(wc -l <"$work/requests") requests failed" -v '^200 shop [12]$' "$work/requests"
}
