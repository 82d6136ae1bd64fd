#!/usr/bin/env bash
# (long) The limits of Consul's API hold at their maximum, on a client whose server is another agent.
. "$(dirname "$0")/../lib/service.sh"
. /src/tests/integration/lib/limits.sh
v1=$consul_api/v1

meta_keys=$(limit kMostNodeMeta) meta_key=$(limit kLongestMetaKey) meta_value=$(limit kLongestMetaValue)
node_meta() {
  echo 'meta {'
  echo "$(letters $((meta_key + 1))) = \"long key\""
  echo "a = \"$(letters $((meta_value + 1)))\""
  for n in $(seq 1000 $((1000 + meta_keys))); do echo "$(padded "$meta_key" "b$n" '') = \"$(letters "$meta_value")\""; done
  echo '}'
}
configure '' "$(node_meta)"
"$bin/steppe" agent -server -bootstrap-expect 1 -bind 127.0.0.2 -data-dir "$work/server" >>"$work/agent.log" 2>&1 &
started+=($!)
client=(-client -servers 127.0.0.2 -data-dir "$data" -bind 127.0.0.1 -config "$work/agent.hcl")
start_agent "${client[@]}"

# ask ROUTE [CURL-ARGUMENT...]: prints the status and the beginning of the answer, all of which is in $work/answer.
ask() { curl -s -m 60 -o "$work/answer" -w '%{http_code} ' "$v1/$1" "${@:2}"; head -c 200 "$work/answer"; }
# put ROUTE BODY
put() { printf %s "$2" | ask "$1" -X PUT --data-binary @-; }
# show ROUTE JQ-FILTER
show() { ask "$1" >"$work/status"; jq -rc "$2" "$work/answer" 2>/dev/null || cat "$work/status"; }
# operation VERB KEY: a transaction of one.
operation() { put txn "[{\"KV\": {\"Verb\": \"$1\", \"Key\": \"$2\"}}]"; }
# fill PREFIX COUNT [KEY-BYTES [SESSION]]: creates so many keys, by transactions of the most operations.
fill() {
  jq -nr --arg url "$v1/txn" --arg prefix "$1" --argjson count "$2" --argjson bytes "${3:-0}" --argjson most "$operations" \
    --arg session "${4:-}" '
    range(0; $count; $most) as $first | [range($first; [$first + $most, $count] | min) | "\($prefix)\(.)-" |
      {KV: {Verb: (if $session == "" then "set" else "lock" end), Session: $session, Key: (. + ("k" * ($bytes - length))), Value: "dg=="}}] |
    "\($url) \(tojson)"' | send_each PUT
}

until_text "a node's metadata is listed up to the limits, and the rest left out" \
  "^\[$meta_keys,\[$meta_key\],\[$meta_value\]\]\$" show catalog/nodes '.[0].Meta | [length, (keys, [.[]] | map(length) | unique)]'

key_bytes=$(limit kLongestKey) value_bytes=$(limit kLargestValue)
key=$(letters "$key_bytes" | sed 's/a/%20/g')
expect_text "the largest value is stored under the longest key" '^200 true' put "kv/$key" "$(letters "$value_bytes")"
expect_text "and read" "^$key_bytes $value_bytes\$" show "kv/$key" '.[] | "\(.Key | length) \(.Value | @base64d | length)"'
expect_text "a longer key is refused" "^400 a key has at most $key_bytes bytes" put "kv/${key}a" v
expect_text "and a larger value" "^413 Value exceeds $value_bytes byte limit" put kv/a "$(letters $((value_bytes + 1)))"

# The answer's size includes the keys and their indexes.
values=$(($(limit kLargestKvReply) / value_bytes))
for n in $(seq "$values"); do put "kv/large/$n" "$(letters $((value_bytes - 32)))" >/dev/null; done
expect_text "the largest answer arrives" "^$values\$" show 'kv/large/?recurse' length
expect_text "also from a transaction" '^200 ' operation get-tree large/
put kv/large/more "$(letters $((32 * values)))" >/dev/null
expect_text "a larger one is refused" '^413 .* MiB: ask for a longer prefix' ask 'kv/large/?recurse'
expect_text "also in a transaction" '^413 a transaction reads at most .* MiB' operation get-tree large/

operations=$(limit kMostOperations) changed=$(limit kMostKeys) read=$(limit kMostKeysRead)
holder=$(put session/create '{}' >/dev/null; jq -r .ID "$work/answer")
expect_text "transactions have the most operations" '^[0-9]+ 200$' fill long/ "$changed" "$key_bytes" "$holder"
operations=$((operations + 1)) expect_text "and not one more" '^1 413$' fill more/ $((operations + 1))
put kv/long/more v >/dev/null
expect_text "one key too many is not changed" "^413 a transaction changes at most $changed keys" operation delete-tree long/
ask kv/long/more -X DELETE >/dev/null
expect_text "the most keys are, although they are the longest and locked" '^200 ' operation delete-tree long/
expect_text "and are gone" '^404 ' ask 'kv/long/?keys'
put "session/destroy/$holder" '' >/dev/null

expect_text "many keys are stored" '^[0-9]+ 200$' fill many/ "$read"
expect_text "a transaction reads them all" "^200 .* $read\$" echo "$(operation get-tree many/) $(jq '.Results | length' "$work/answer")"
put kv/many/more v >/dev/null
expect_text "and not one more" "^413 a transaction reads at most $read keys" operation get-tree many/
expect_text "they can be deleted" '^200 true' ask 'kv/many/?recurse' -X DELETE

# A session's size includes its id, node and settings.
sessions=$(limit kMostSessions) session_bytes=$(limit kLargestSession)
expect_text "a session that is too large is refused" "take at most $session_bytes bytes" \
  put session/create "{\"Name\": \"$(letters "$session_bytes")\"}"
expect_text "the largest is created" '^200 ' put session/create "{\"Name\": \"$(letters $((session_bytes - 128)))\"}"
largest=$(jq -r .ID "$work/answer")
expect_text "and the most" "^$((sessions - 1)) 200\$" send_each PUT < <(seq -f "$v1/session/create {\"Name\": \"s%g\", \"TTL\": \"1h\"}" 2 "$sessions")
expect_text "one more is refused" "^429 the cluster has $sessions sessions" put session/create '{}'
expect_text "all are listed" "^$sessions\$" show session/list length
expect_text "the largest takes a lock" '^200 true' put "kv/lock?acquire=$largest" v
put "session/destroy/$largest" '' >/dev/null
expect_text "and its end makes room" '^200 ' put session/create '{}'

services=$(limit kMostOutsideServices) service_bytes=$(limit kLargestDefinition)
checks=$(limit kMostOutsideChecks) checks_of_one=$(limit kMostChecksOfOne) check_bytes=$(limit kLargestDefinitions)
service_of() { padded "$1" '{"Name": "large", "Tags": ["' '"]}'; }
expect_text "the largest service is registered" '^200 ' put agent/service/register "$(service_of "$service_bytes")"
expect_text "and in the catalogue" "^$((service_bytes - 31))\$" show catalog/service/large '.[0].ServiceTags[0] | length'
expect_text "a larger one is refused" "^400 .* more than $service_bytes bytes" put agent/service/register "$(service_of $((service_bytes + 1)))"
put agent/service/deregister/large '' >/dev/null

# check NAME SERVICE BYTES-OF-NOTES: these count twice.
check() { put agent/check/register "{\"Name\": \"$1\", \"ServiceID\": \"$2\", \"TTL\": \"1h\", \"Notes\": \"$(letters "$3")\"}"; }
output=$(limit kLongestCheckOutput)
put agent/service/register '{"Name": "checked"}' >/dev/null
for service in checked ''; do
  owner=${service:-node}
  for n in $(seq "$checks_of_one"); do
    check "$owner$n" "$service" $((check_bytes / checks_of_one / 2 - 96)) >/dev/null
    put "agent/check/update/$owner$n" "{\"Status\": \"passing\", \"Output\": \"$(letters $((output + 1)))\"}" >/dev/null
  done
  expect_text "$owner: the most checks, of the largest size together, are listed with their longest output" "^$checks_of_one\$" \
    show health/service/checked "[.[0].Checks[] | select((.Name | startswith(\"$owner\")) and (.Output | length) == $output)] | length"
  expect_text "$owner: one more is refused" "^4.* at most $checks_of_one checks" check more "$service" 0
  expect_text "$owner: and a larger one" "^4.* at most $((check_bytes >> 10)) KiB" \
    check "${owner}1" "$service" $((check_bytes / checks_of_one / 2 + 96 * checks_of_one))
done
put agent/service/deregister/checked '' >/dev/null
for n in $(seq "$checks_of_one"); do put "agent/check/deregister/node$n" '' >/dev/null; done

register_all() {
  jq -nr --arg url "$v1/agent/service/register" --arg target "$mirror" --argjson count "$services" --argjson checks "$checks" '
    range($count) | {ID: "web\(.)", Name: "web", Port: (. + 1), Checks: [range($checks / $count) | {TCP: $target, Interval: "10s"}]} |
    "\($url) \(tojson)"' | send_each PUT
}
passing() { show 'health/service/web?passing' '"\(length) \([.[].Checks[] | select(.Type == "tcp")] | length)"'; }
expect_text "the most services are registered, with the most checks" "^$services 200\$" register_all
until_text "all of them pass" "^$services $checks\$" passing
expect_text "one more service is refused" "^4.* has $services services" put agent/service/register '{"Name": "more"}'
expect_text "and one more check" "^4.* has $checks checks" check more web1 0

kill_agent
start_agent "${client[@]}"
until_text "a new agent takes them all over" "^4.* has $checks checks" check more web1 0
until_text "and they pass" "^$services $checks\$" passing
end_test
