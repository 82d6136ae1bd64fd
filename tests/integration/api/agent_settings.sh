#!/usr/bin/env bash
# Settings of the agent's file and small routes of the API, each by what it does.
. "$(dirname "$0")/../lib/agent.sh"
cd "$work" || exit 1
cat >agent.hcl <<HCL
data_dir  = "$work/data"
log_file  = "$work/logs/"
log_level = "info"
addresses { http = "127.0.0.1 {{ \"127.0.0.2\" }}", rpc = "localhost" }
ports { rpc = $((port + 1)), serf = $((port + 2)) }
advertise { http = "127.0.0.1", rpc = "{{ GetAllInterfaces | include \"name\" \"^lo\$\" | include \"type\" \"IPv4\" | attr \"address\" }}", serf = "127.0.0.1" }
server {
  enabled              = true
  bootstrap_expect     = 1
  oidc_issuer          = "https://steppe.example.org"
  job_default_priority = 60
  job_max_priority     = 150
  job_max_count        = 10
  job_gc_interval      = "1s"
  job_gc_threshold     = "1s"
  eval_gc_threshold    = "1s"
  default_scheduler_config {
    scheduler_algorithm = "spread"
  }
  search { fuzzy_enabled = false }
}
client {
  enabled             = true
  disable_remote_exec = true
  meta { rack.row = 7 }
}
plugin "raw_exec" { config { enabled = true } }
HCL
mkdir logs
start_agent -config agent.hcl
api() { local path=$1; shift; curl -sS "$@" "$STEPPE_ADDR/v1/$path"; }
job() { # NAME IN_JOB IN_GROUP
  printf 'job "%s" {\n%s\ngroup "g" {\n%s\ntask "t" {\ndriver = "raw_exec"\nconfig {\ncommand = "/bin/sleep"\nargs = ["600"]\n}\n}\n}\n}\n' "$1" "${2:-}" "${3:-}" |
    steppe job run -detach -
}

expect_text "the log is in its file" 'INFO' sh -c 'cat logs/*.log'
expect_text "a second address is served" "127.0.0.1:$((port + 1))" curl -sS "http://127.0.0.2:$port/v1/status/leader"
expect_text "a key with a dot" '"rack.row": ?"7"' steppe node meta read -json
until_text "a new cluster signs with RS256, under the issuer's name" '"RS256"' \
  curl -sS -H 'Host: steppe.example.org' "$STEPPE_ADDR/.well-known/jwks.json"
expect_text "the scheduler's defaults" 'Algorithm *= spread' steppe operator scheduler get-config
expect_text "fuzzy search is off" 'not enabled' api search/fuzzy -d '{"Text": "web", "Context": "all"}'
expect_text "the node's identity" 'nomad_node_pool.*default' steppe node identity get "$(api nodes | jq -r .[0].ID)"
expect "is renewed" steppe node identity renew "$(api nodes | jq -r .[0].ID)"

expect "a priority up to the maximum" job high 'priority = 150'
expect_text "and none above" 'priority' job higher 'priority = 151'
expect_text "a job of too many allocations" 'count' job many '' 'count = 11'
job web "update { max_parallel = 0 }" >/dev/null
expect_text "the default priority" '"Priority": ?60' api job/web
expect_text "scaling has the same limit" 'job_max_count' steppe job scale -detach web 11
until_text "it runs" . running_alloc web
expect_text "no command is run in it" 'Permission denied|disabled' steppe alloc exec -i=false "$(running_alloc web)" /bin/true
alloc=$(running_alloc web)
steppe job stop -detach -purge web >/dev/null
until_text "a purged job leaves no allocation" 'not found' api "allocation/$alloc"
steppe job stop -detach high >/dev/null
until_text "a stopped job is collected after its threshold" 'not found' api job/high

workers() { api agent/schedulers/config -X PUT -d "{\"num_schedulers\": $1, \"enabled_schedulers\": [$2]}"; }
expect_text "workers are taken away" '"num_schedulers": ?0' workers 0 '"service"'
job waits >/dev/null
expect_text "a scheduler that there is not" 'Invalid request' workers 1 '"other"'
expect_text "without workers nothing is evaluated" '"Status": ?"pending"' api job/waits/evaluations
expect_text "an evaluation is not deleted while the broker runs" 'not paused' steppe eval delete -yes -filter 'JobID == "waits"'
steppe operator scheduler set-config -pause-eval-broker=true >/dev/null
expect_text "but while it is paused" 'deleted 1 evaluation' steppe eval delete -yes -filter 'JobID == "waits"'
steppe operator scheduler set-config -pause-eval-broker=false >/dev/null
workers 3 '"service"' >/dev/null
job placed >/dev/null
until_text "new workers work" . running_alloc placed
expect_text "but not on what was deleted" '^\[\]$' api job/waits/allocations
steppe job stop -detach placed >/dev/null

# What the command line writes of a variable it reads again, and nothing in it is a template.
steppe var put odd 'a.b=${x} %{y} "z"' &>/dev/null
steppe var get -out hcl odd >odd.hcl; steppe var purge odd >/dev/null; steppe var put -force @odd.hcl &>/dev/null
expect_text "a variable's file is literal" '^\$\{x\} %\{y\} "z"$' steppe var get -item a.b odd
expect_text "an item that is no string is refused" 'string' steppe var put -in json number - <<<'{"Items": {"n": 5}}'

expect_text "parsing reads no state" '^0$' sh -c "curl -si $STEPPE_ADDR/v1/jobs/parse -d '{\"JobHCL\": \"job \\\"a\\\" {}\"}' | grep -ci x-nomad-index"
api 'volumes?type=csi&index=1&wait=200ms' -w ' %{time_total}' >volumes.out
expect_text "an empty list is waited for" '^\[\] *$|^\[\] (0\.[2-9]|[1-9])' tr -d '\n' <volumes.out
api 'agent/monitor?log_level=debug&plain=true' -N -o monitor.out -D monitor.head & monitor=$!
api event/stream -N -o /dev/null -D events.head & events=$!
until_text "streams are open" '^2$' sh -c 'cat monitor.head events.head | grep -c "^HTTP.* 200"'
debug_line() { api nodes >/dev/null; job placed >/dev/null; cat monitor.out; }
until_text "a monitor shows lines below the agent's level" DEBUG debug_line
expect_text "which stay out of the agent's log" '^0$' sh -c 'cat agent.log logs/*.log | grep -c DEBUG'
stop_agent
expect "the event stream ends in order" wait "$events"
expect "and the monitor" wait "$monitor"
end_test
