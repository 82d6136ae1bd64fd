#!/usr/bin/env bash
# The common commands take one connection, and no more requests in a large cluster than in a small one.
. "$(dirname "$0")/../lib/container.sh"
. /src/tests/integration/lib/folder.sh
configure
start_with_acls -server -client -data-dir "$data" -bind 127.0.0.1 -config "$work/agent.hcl"
/src/tests/integration/programs/request_counter.py 4700 "$port" >>counter.log &
started+=($!)
counted() { rm -rf copy && : >counter.log && STEPPE_ADDR=http://127.0.0.1:4700 steppe "$@"; }
until_text "the counter is there" ready counted node status
# Whether a command has to wait depends on the servers' pace.
requests_made() { grep ^request counter.log | grep -vc '[?&]index='; }
node=$(steppe node status -quiet)

# grow_to COUNT: that many jobs, instances of one job, services of one project, variables and policies.
grow_to() {
  local number
  mkdir -p site/{jobs,policies} shop
  echo 'folder { name = "site" }' >site/cluster.hcl
  job_text web '' "count = $1" | sed 's/raw_exec/docker/; s/command = /image = "busybox:1"\ninit = true\n&/' >site/jobs/web.hcl
  echo MODE=live >shop/.env
  echo services: >shop/compose.yaml
  for number in $(seq "$1"); do
    job_text "job$number" '' 'count = 0' >"site/jobs/job$number.hcl"
    echo 'node { policy = "read" }' >"site/policies/reader$number.hcl"
    echo "  s$number: {image: 'busybox:1', command: sleep 900, stop_signal: SIGKILL, env_file: .env}" >>shop/compose.yaml
    steppe var put -force "app/$number" key=value >/dev/null
  done
  expect "$1 jobs run" steppe cluster apply site
  expect "$1 services run" steppe compose up -f shop/compose.yaml
}

commands=(
  'status' 'health' 'node status' "node status $node" "node status -verbose $node" 'job status' 'job status -json' 'job status web'
  'job history web' 'job allocs web' 'job inspect web' 'job deployments web' 'deployment list' 'eval list' 'var list'
  'volume status' 'service list' 'acl policy list' 'server members' 'job run site/jobs/web.hcl' 'cluster plan site'
  'cluster apply site' 'cluster export copy'
  'compose ls' 'compose ps -f shop/compose.yaml' 'compose up -f shop/compose.yaml'
)
declare -A small
grow_to 2
for command in "${commands[@]}"; do
  # shellcheck disable=SC2086 # a list of words
  counted $command >/dev/null 2>&1
  small[$command]=$(requests_made)
done

grow_to 12
for command in "${commands[@]}"; do
  # shellcheck disable=SC2086 # a list of words
  expect "$command" counted $command
  requests=$(requests_made) connections=$(grep -c ^connection counter.log)
  name="$command: $requests requests, after ${small[$command]}, on $connections connection"
  if [ "$requests" -le "${small[$command]}" ] && [ "$connections" = 1 ]; then ok "$name"; else bad "$name" && cat counter.log; fi
done

# ---- The batch of reads ----
batch() { printf '%s\n' "${@:2}" | curl -sS -X PUT -H "X-Nomad-Token: $1" --data-binary @- "$STEPPE_ADDR/v1/reads"; }
statuses() { batch "$@" | grep -ao 'HTTP/1.1 [0-9]*' | cut -d ' ' -f 2 | xargs; }
reader=$(token_for nodes 'node { policy = "read" }')
expect_text "each read has its own answer, in order" '^200 404 200$' statuses "$STEPPE_TOKEN" /v1/var/app/1 /v1/job/none /v1/nodes
expect_text "and its own rights" '^403 200$' statuses "$reader" /v1/var/app/1 /v1/nodes
expect_text "also without a token" '^403$' statuses '' /v1/nodes
expect_text "a batch has no waits, streams, writes or batches" '^400 400 400 400 400$' \
  statuses "$STEPPE_TOKEN" '/v1/jobs?index=99999' /v1/event/stream /v1/system/gc /v1/reads '/v1/jobs?%'
mapfile -t too_many < <(yes /v1/nodes | head -n 5000)
expect_text "too many are refused" 'a batch has 1 to' batch "$STEPPE_TOKEN" "${too_many[@]}"
end_test
