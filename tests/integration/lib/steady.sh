# Sourced by steady.sh: three servers and two clients with ACLs, the jobs of tests/data/steady, and a probe.
# shellcheck disable=SC2154 # variables of the libraries below
. /src/tests/integration/lib/service.sh
servers=(s1 s2 s3)
clients=(one two)
declare -A pid_of=() ip_of=([s1]=10.99.0.11 [s2]=10.99.0.12 [s3]=10.99.0.13 [one]=$node_ip [two]=10.99.0.2)
export STEPPE_ADDR=http://$node_ip:4646
mirror=$node_ip:5000  # which both nodes reach
start_registry "$mirror"
python3 /src/tests/integration/programs/log_receiver.py syslog "$node_ip" 514 >"$work/forwarded" 2>/dev/null &
started+=($!)
others=("${started[@]}")
right_page='hello sesame 1 1 row row'

write_configurations() {
  local name join='["10.99.0.11", "10.99.0.12", "10.99.0.13"]'
  configure '' "enabled = true
  servers = $join"
  printf 'logs {\n forward "all" {\n address = "tcp://%s"\n sources = ["tasks"]\n }\n}\n' "$node_ip" >>"$work/agent.hcl"
  cp "$work/agent.hcl" "$work/one.hcl"
  sed 's/up0/far0/' "$work/agent.hcl" >"$work/two.hcl"

  for name in "${servers[@]}"; do
    ip addr add "${ip_of[$name]}/32" dev lo
    printf 'server {\n enabled = true\n bootstrap_expect = 3\n retry_join = %s\n}\n' "$join" >"$work/$name.hcl"
  done
  for name in "${!ip_of[@]}"; do
    printf 'name = "%s"\nbind_addr = "%s"\ndata_dir = "%s"\nacl { enabled = true }\n' \
      "$name" "${ip_of[$name]}" "$work/$name" >>"$work/$name.hcl"
  done
}

start() {
  local name network
  for name; do
    if [ "$name" = two ]; then network=$neighbour; else network=$$; fi
    nsenter --net="/proc/$network/ns/net" "$bin/steppe" agent -config "$work/$name.hcl" \
      > >(sed -u "s/^/$name: /" >>"$work/agent.log") 2>&1 &
    pid_of[$name]=$!
  done
  started=("${others[@]}" ${probe_pid:+"$probe_pid"} "${pid_of[@]}")
}
# end SIGNAL NAME...
kills_of_one=0
end() {
  local name
  [[ "$* " != KILL*" one "* ]] || kills_of_one=$((kills_of_one + 1))
  for name in "${@:2}"; do kill "-$1" "${pid_of[$name]}"; done
  for name in "${@:2}"; do wait "${pid_of[$name]}"; unset "pid_of[$name]"; done
} 2>/dev/null

api() { curl -s -m 20 -H "X-Nomad-Token: $STEPPE_TOKEN" "$STEPPE_ADDR/v1/$1"; }
consul() { get -H "X-Consul-Token: $STEPPE_TOKEN" "$consul_api/v1/$1" "${@:2}"; }
allocs_of() { api "job/$1/allocations"; }
node_field() { api nodes | jq -r --arg name "$1" ".[] | select(.Name == \$name) | .$2"; }
ready_nodes() { api nodes | jq 'map(select(.Status == "ready")) | length'; }
leader() { api status/leader | sed 's/"10.99.0.1\(.\):.*/s\1/'; }
page() { curl -sS -m 25 "http://$node_ip:8080/cgi-bin/page" 2>&1; }
resolved_on_two() { outside dig +time=3 +tries=1 +short -p 8600 @127.0.0.1 "$1.service.consul"; }
create_volume() {
  printf 'type = "host"\nname = "%s"\nplugin_id = "mkdir"\nnode_id = "%s"\n' "$1" "$(node_field "$2" ID)" |
    steppe volume create -
}

# The probe counts its requests in one file, and writes the wrong answers to another.
probe() {
  local answer
  while :; do
    answer=$(page)
    [ "$answer" = "$right_page" ] || echo "$(date +%T.%N) $answer" >>"$work/failed"
    echo >>"$work/probes"
    sleep 0.05
  done
}
await_probes() {
  local wanted=$(($(wc -l <"$work/probes") + $1))
  while [ "$(wc -l <"$work/probes")" -lt "$wanted" ] && [ ! -s "$work/failed" ]; do sleep 0.1; done
}

task_history() {
  local name
  for name in db app proxy; do
    allocs_of $name | jq -c 'map([.ID, .ClientStatus, (.TaskStates[] | .Restarts, .StartedAt)])'
  done
}
tasks_as_before() { task_history | diff - "$work/tasks" && echo same; }
rendered_files() { stat -c '%n %i %y' "$work"/{one,two}/alloc/*/t/local/out; }
deployments() { api deployments | jq -r 'map(.Status) | unique | join(" ")'; }

# Waits for right answers. What runs then is what later rows are compared with.
settle() {
  until_text "$1" "^$right_page\$" page || exit
  for _ in $(seq 100); do
    : >"$work/failed"
    task_history >"$work/tasks"
    rendered_files >"$work/rendered"
    await_probes 25
    [ ! -s "$work/failed" ] && tasks_as_before >/dev/null && return
  done
  bad "$1, and keeps doing so"; cat "$work/failed"; exit
}

form_cluster() {
  start "${servers[@]}" "${clients[@]}"
  until_text "ACLs are set up" SecretID steppe acl bootstrap -json || exit
  STEPPE_TOKEN=$(jq -r .SecretID "$work/out"); export STEPPE_TOKEN
}

start_stack() {
  write_configurations
  form_cluster
  until_text "both nodes are ready" '^2$' ready_nodes || exit

  until_text "a key is written" '^true$' consul kv/word -X PUT -d hello
  printf 'namespace "default" {\n variables {\n  path "kv:word" { capabilities = ["read"] }\n }\n}\n' >"$work/policy.hcl"
  expect "app may read it" steppe acl policy apply -namespace default -job app word "$work/policy.hcl"
  expect "app has a variable" steppe var put nomad/jobs/app password=sesame
  expect "app may call db" steppe intention create app db
  session=$(consul session/create -X PUT | jq -r .ID)
  expect_text "a session holds a lock" '^true$' consul "kv/lock?acquire=$session" -X PUT
  expect "db has a volume" create_volume data one

  local name
  for name in db app proxy; do
    expect "$name is accepted" steppe job run -detach "/src/tests/data/steady/$name.nomad.hcl"
    until_text "$name is deployed" '^successful$' deployments || { events_of $name; exit; }
  done

  : >"$work/probes"
  probe &
  probe_pid=$!; started+=($!)
  settle "the stack answers"
}

stop_stack() {
  local name
  for name in proxy app db; do steppe job stop -detach $name >/dev/null; done
  for name in proxy app db; do until_text "$name stops" '^complete$' status_of $name; done
  end TERM "${clients[@]}"
  end KILL "${servers[@]}"
}

# The database prints numbered lines. A line is repeated only if its agent is killed between sending it and saving that.
ticks() { grep -o 'tick [0-9]*$' "$work/forwarded"; }
check_forwarding() {
  local printed; printed=$(cat "$work"/one/alloc/*/alloc/logs/t.stdout.0 | grep -c '^tick')
  until_text "the log receiver catches up" "^tick $printed\$" ticks
  expect "no line is lost or out of order" diff <(seq -f 'tick %g' "$printed") <(ticks | awk '!seen[$0]++' | head -n "$printed")

  local repeats; repeats=$(ticks | awk '$2 <= last {n++} {last = $2} END {print n + 0}')
  expect "of $printed lines, $repeats batches are repeated" test "$repeats" -le "$kills_of_one"
  expect_text "no agent has begun anew" '^1$' grep -c 'tick 1$' "$work/forwarded"
}

marks=0
mark() {
  local id; id=$(node_field "$1" ID)
  steppe node meta apply -node-id "$id" "mark=$marks" >/dev/null && api "node/$id" | jq -r .Meta.mark
}
await_nodes() {
  local name
  marks=$((marks + 1))
  for name in "${clients[@]}"; do until_text "$1: $name takes new metadata" "^$marks\$" mark "$name" || exit; done
}

# Judges a row, once both nodes have registered again and the probe has gone on for longer than a template waits.
undisturbed() {
  await_nodes "$1"
  await_probes "${2:-20}"

  expect "$1: no request has failed" diff /dev/null "$work/failed"
  expect "$1: no template has changed" diff "$work/rendered" <(rendered_files)
  until_text "$1: no task has restarted" '^same$' tasks_as_before
  until_text "$1: the lock is still held" "$session" consul kv/lock
  [ "$failures" = 0 ] || { events_of app; events_of proxy; exit; }
}
