#!/usr/bin/env bash
# The limits of checks, of an allocation's services and of DNS hold at their maximum.
. "$(dirname "$0")/../lib/service.sh"
. /src/tests/integration/lib/limits.sh
connections=/src/tests/integration/programs/many_connections.py
upstream=127.0.0.9
echo "nameserver $upstream" >"$work/resolv.conf"
configure
"$bin/steppe" agent -server -bootstrap-expect 1 -bind 127.0.0.2 -data-dir "$work/server" >>"$work/agent.log" 2>&1 &
started+=($!)
start_agent -client -servers 127.0.0.2 -data-dir "$data" -bind 127.0.0.1 -config "$work/agent.hcl"

output=$(limit kLongestCheckOutput) set_bytes=$(limit kLargestServiceSet)
# tagged NAME BYTES: a job whose service has tags of that size.
tagged() {
  local tags
  tags=$(jq -nc --argjson bytes "$2" '[range($bytes / 256) | tostring | . + "t" * (253 - length)]')
  job "$1" "$(script 'sleep 9999')" "service {
      name = \"$1\"
      tags = $tags
      ${3:-}
    }"
}
tagged talkative 0 "check {
        type     = \"script\"
        command  = \"sh\"
        args     = [\"-c\", \"yes | head -c $((output + 1))\"]
        interval = \"1s\"
        timeout  = \"10s\"
      }"
tagged largest $((set_bytes - 512))
tagged larger "$set_bytes"
show() { get "$consul_api/v1/$1" | jq -r "$2"; }
until_text "a check's output is cut at its limit" "^$output\$" show health/checks/talkative '.[0].Output | length'
until_text "the largest services are listed" "^$((set_bytes / 256 - 2))\$" show catalog/service/largest '.[0].ServiceTags | length'
until_text "an event refuses larger ones" "not listed: .* the limit is $((set_bytes >> 10)) KiB" events_of larger

# An address takes 16 bytes of an answer.
plain=$(limit kPlainDatagram) extended=$(limit kLargestDatagram)
instances=$((extended / 16))
expect_text "a service has more addresses than fit a datagram" "^$instances 200\$" send_each PUT < <(
  for n in $(seq "$instances"); do
    echo "$consul_api/v1/agent/service/register {\"ID\": \"web$n\", \"Name\": \"web\", \"Address\": \"10.1.$((n / 200)).$((n % 200))\"}"
  done)
# room_left BYTES DIG-OPTION...: prints whether the answer is marked as cut, and how many more addresses would have fitted.
room_left() {
  dig +ignore "${@:2}" web.service.consul |
    awk -v most="$1" '/flags:.* tc/ {cut = "cut"} /MSG SIZE/ {print cut, ($NF > most ? "too large" : int((most - $NF) / 16))}'
}
until_text "TCP gives them all" "ANSWER: $instances," dig +tcp web.service.consul
expect_text "a plain answer is filled" '^cut 0$' room_left "$plain" +noedns
expect_text "and one with EDNS, whatever the client takes" '^cut 0$' room_left "$extended" +bufsize=$((2 * extended))

waiting=$(limit kMostWaiting) streams=$(limit kMostStreams)
gateway=$(inside talkative awk '/^nameserver/ {print $2; exit}' /etc/resolv.conf)
expect_text "the most queries are forwarded at once, and one more is dropped" "^$waiting $waiting\$" \
  "$connections" forwarded "$gateway" "$waiting" $upstream
node_query=0022000101000001000000000000046e6f6465046e6f646506636f6e73756c0000010001
expect_text "the most TCP connections are served, and one more is closed" "^$streams closed $streams\$" \
  "$connections" hold "$gateway" 53 "$streams" $node_query
end_test
