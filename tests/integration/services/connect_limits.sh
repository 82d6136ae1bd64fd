#!/usr/bin/env bash
# (long) A pair of sidecars carries its most connections, with the most intentions and former roots.
. "$(dirname "$0")/../lib/service.sh"
. /src/tests/integration/lib/limits.sh
connections=/src/tests/integration/programs/many_connections.py
most=$(limit kMostConnections) kib_each=80 # as limits.md says
[ "$(ulimit -Hn)" -gt $((2 * most + 100)) ] || skip_test "a sidecar needs two open files for each of $most connections"
ulimit -Sn 1024 # As under systemd.
configure
"$bin/steppe" agent -server -bootstrap-expect 1 -bind 127.0.0.2 -data-dir "$work/server" >>"$work/agent.log" 2>&1 &
started+=($!)
start_agent -client -servers 127.0.0.2 -data-dir "$data" -bind 127.0.0.1 -config "$work/agent.hcl"

# meshed NAME PROXY-KEYS
meshed() {
  job "$1" "$(script 'sleep 9999')" '' "network {
      mode = \"bridge\"
      port \"exposed\" {}
    }
    service {
      name = \"$1\"
      port = \"9001\"
      connect {
        sidecar_task {
          resources { memory = $((most * kib_each >> 10)) }
        }
        sidecar_service {
          disable_default_tcp_check = true
          proxy {
            $2
          }
        }
      }
    }"
  until_text "$1 runs" '^runs$' inside "$1" echo runs
}
# beside JOB COMMAND...: runs it in that job's network.
beside() { nsenter --net="/proc/$(task_pid "$(alloc_of "$1")" t)/ns/net" "${@:2}"; }
call() { beside web "$connections" hold 127.0.0.1 9002 "$1" 2a; }

meshed api 'expose {
              path {
                path            = "/open"
                local_path_port = 9001
                listener_port   = "exposed"
              }
            }'
meshed web 'upstreams {
              destination_name = "api"
              local_bind_port  = 9002
            }'
nsenter --net="/proc/$(task_pid "$(alloc_of api)" t)/ns/net" "$connections" echo 9001 &
started+=($!)
until_text "web reaches api" '^1 answered 1$' call 1

# All of them concern api, and have the longest description.
intentions=$(limit kMostIntentions)
expect "a denial of all" steppe intention create -deny '*' api
expect_text "and many other intentions" "^$((intentions - 2)) 200\$" send_each PUT < <(
  seq -f "$STEPPE_ADDR/v1/connect/intentions {\"SourceName\": \"$(letters 58)%g\", \"DestinationName\": \"api\", \"Action\": \"allow\", \"Description\": \"$(letters 256)\"}" 3 "$intentions")
until_text "web is denied" '^0 closed 0$' call 1
expect "the last intention is created" steppe intention create -allow web api
until_text "and reaches the sidecar" '^1 answered 1$' call 1
refused "one more is refused" 'intentions, which is the limit' steppe intention create -allow more api
expect_text "all are listed" "^$intentions\$" sh -c "$bin/steppe intention list | grep -c ' api '"

roots=$(limit kMostFormerRoots)
for n in $(seq "$roots"); do expect "rotation $n" steppe connect ca rotate; done
refused "one more is refused" "$roots former roots are still trusted" steppe connect ca rotate
expect_text "all roots are listed" "^$((roots + 1))\$" sh -c "curl -s $consul_api/v1/agent/connect/ca/roots | jq '.Roots | length'"

expect_text "the most connections are open at once, and one more is closed" "^$most closed $most\$" call "$most"
until_text "an event says why" "Refused a connection: $most are open" events_of web
peak_kib() { awk '/^VmHWM/ {print $2}' "/proc/$1/status"; }
mapfile -t sidecars < <(pgrep -x steppe-proxy)
expect_text "there are two sidecars" '^2$' echo ${#sidecars[@]}
for pid in "${sidecars[@]}"; do expect "each has kept to its memory" test "$(peak_kib "$pid")" -lt $((most * kib_each)); done
until_text "their end makes room" '^1 answered 1$' call 1

# The echo server sends the request back, so the end of its body shows that all of it has arrived.
request_bytes=$(limit kLargestExposedRequest)
exposed=$(get "$STEPPE_ADDR/v1/allocation/$(alloc_of api)" | jq '.AllocatedResources.Shared.Ports[] | select(.Label == "exposed").Value')
post() {
  local head
  printf -v head 'POST /open HTTP/1.1\r\nContent-Length: %d\r\n\r\n' $(($1 - 46))
  exec 3<>"/dev/tcp/$node_ip/$exposed"
  padded "$1" "$head" $'end\n' >"$work/request"
  cat "$work/request" >&3
  timeout 20 grep -aom 1 'aend$\|the request.*' <&3
  exec 3>&-
}
expect_text "the largest request reaches an exposed path" '^aend$' post "$request_bytes"
expect_text "a larger one is refused" "larger than $((request_bytes >> 10)) KiB" post $((request_bytes + 1))
end_test
