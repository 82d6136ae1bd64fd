# Sourced by steady.sh: three servers and two clients with ACLs, the jobs of tests/data/steady, and a probe.
# shellcheck disable=SC2034,SC2154 # variables are shared with the libraries
images=busybox
. /src/tests/integration/lib/site_plain.sh
. /src/tests/integration/lib/members.sh
servers=(s1 s2 s3) clients=(c1 c2) with_acls=yes
right_page='hello sesame 1 1 row row'

python3 /src/tests/integration/programs/log_receiver.py syslog "$gateway" 514 >"$work/forwarded" 2>/dev/null &
add_plain_hosts "${servers[@]}" "${clients[@]}"
for name in "${clients[@]}"; do
  configure "$name" 'logs {' 'forward "all" {' "address = \"tcp://$gateway\"" 'sources = ["tasks"]' '}' '}'
done

agents_on() { local name; for name; do agent_on "$name"; done; }
# end SIGNAL HOST...: all their agents get it at once.
kills_of_c1=0
end() {
  local pids
  [[ "$* " != KILL*" c1 "* ]] || kills_of_c1=$((kills_of_c1 + 1))
  mapfile -t pids < <(agents_on "${@:2}")
  must kill "-$1" "${pids[@]}"
  await_exit "${pids[@]}"
}

consul() { on c1 curl -s -m 5 -H "X-Consul-Token: $NOMAD_TOKEN" "http://127.0.0.1:8500/v1/$1" "${@:2}"; }
page() { curl -sS -m 25 "http://${address[c1]}:8080/cgi-bin/page" 2>&1; }
resolved_on_c2() { on c2 dig +time=3 +tries=1 +short -p 8600 @127.0.0.1 "$1.service.consul"; }
status_of() { query "job/$1/allocations" 'map(.ClientStatus) | join(" ")'; }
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
    api "job/$name/allocations" | jq -c 'map([.ID, .ClientStatus, (.TaskStates[] | .Restarts, .StartedAt)])'
  done
}
tasks_as_before() { task_history | diff - "$work/tasks" && echo same; }
rendered_files() { stat -c '%n %i %y' "$work"/c?/data/alloc/*/t/local/out; }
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

start_stack() {
  until_text "a key is written" '^true$' consul kv/word -X PUT -d hello
  printf 'namespace "default" {\n variables {\n  path "kv:word" { capabilities = ["read"] }\n }\n}\n' >"$work/policy.hcl"
  expect "app may read it" steppe acl policy apply -namespace default -job app word "$work/policy.hcl"
  expect "app has a variable" steppe var put nomad/jobs/app password=sesame
  expect "app may call db" steppe intention create app db
  session=$(consul session/create -X PUT | jq -r .ID)
  expect_text "a session holds a lock" '^true$' consul "kv/lock?acquire=$session" -X PUT
  expect "db has a volume" create_volume data c1

  local name
  for name in db app proxy; do
    expect "$name is accepted" steppe job run -detach "/src/tests/data/steady/$name.nomad.hcl"
    until_text "$name is deployed" '^successful$' deployments || { events_of $name; exit; }
  done

  : >"$work/probes"
  probe &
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
  local printed; printed=$(cat "$work"/c1/data/alloc/*/alloc/logs/t.stdout.0 | grep -c '^tick')
  until_text "the log receiver catches up" "^tick $printed\$" ticks
  expect "no line is lost or out of order" diff <(seq -f 'tick %g' "$printed") <(ticks | awk '!seen[$0]++' | head -n "$printed")

  local repeats; repeats=$(ticks | awk '$2 <= last {n++} {last = $2} END {print n + 0}')
  expect "of $printed lines, $repeats batches are repeated" test "$repeats" -le "$kills_of_c1"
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
