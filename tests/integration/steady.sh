#!/usr/bin/env bash
# Two nodes with ACLs, DNS, templates, keys and Connect under a probe: no disturbance fails a request or restarts a task.
# shellcheck disable=SC2016 # tasks expand these
. "$(dirname "$0")/service_lib.sh"
configure
printf 'name = "one"\nacl { enabled = true }\nadvertise {\n rpc = "%s"\n serf = "%s"\n http = "%s"\n}\n' \
  $node_ip $node_ip $node_ip >>"$work/agent.hcl"
sed '/^advertise/,$d; s/up0/far0/; s/"one"/"two"/' "$work/agent.hcl" >"$work/two.hcl"

# The first agent is the server too.
start_first() {
  "$bin/steppe" agent -server -client -bootstrap-expect 1 -bind 0.0.0.0 -http-port "$port" -data-dir "$data" \
    -config "$work/agent.hcl" >>"$work/agent.log" 2>&1 &
  agent_pid=$!
}
start_second() {
  nsenter --net="/proc/$neighbour/ns/net" "$bin/steppe" agent -client -servers $node_ip -bind 10.99.0.2 \
    -data-dir "$work/two" -config "$work/two.hcl" >>"$work/agent.log" 2>&1 &
  second=$!; started+=($!)
}
end() { kill "-$1" "${@:2}"; wait "${@:2}" 2>/dev/null; }
start_first
start_second
until_text "ACLs are set up" SecretID steppe acl bootstrap -json || exit
STEPPE_TOKEN=$(jq -r .SecretID "$work/out"); export STEPPE_TOKEN
allocs_of() { steppe operator api "/v1/job/$1/allocations"; }
until_text "a key is written" '^true$' get -X PUT -H "X-Consul-Token: $STEPPE_TOKEN" -d hello "$consul_api/v1/kv/word"
echo 'namespace "default" {
  variables {
    path "kv:word" { capabilities = ["read"] }
  }
}' >"$work/policy.hcl"
expect "web may read it" steppe acl policy apply -namespace default -job web word "$work/policy.hcl"
expect "and may call api" steppe intention create web api

# tier JOB NODE SERVICE-KEYS TEMPLATE SCRIPT
tier() {
  cat >"$work/$1.hcl" <<HCL
job "$1" {
  group "g" {
    constraint {
      attribute = "\${node.unique.name}"
      value     = "$2"
    }
    network { mode = "bridge" }
    service {
      name = "$1"
      $3
    }
    task "t" {
      driver = "exec"
      config {
        command = "/bin/busybox"
        args    = ["sh", "-c", "$5"]
      }
      kill_timeout = "100ms"
      template {
        data        = $(jq -n --arg text "$4" '$text')
        destination = "local/out"
        splay       = "1ms"
      }
    }
  }
}
HCL
  expect "$1 is accepted" steppe job run -detach "$work/$1.hcl"
}
tier api one 'port = "9001"
  connect {
    sidecar_service {}
  }' fine 'exec busybox httpd -f -h /local -p 127.0.0.1:9001'
resolved() { outside dig +time=3 +tries=1 +short -p 8600 @127.0.0.1 "$1.service.consul"; }
until_text "the other node knows api's sidecar" "^$node_ip\$" resolved api-sidecar-proxy
tier web two 'connect {
    sidecar_service {
      proxy {
        upstreams {
          destination_name = "api"
          local_bind_port  = 8080
        }
      }
    }
  }' '{{ key "word" }} {{ range service "api" }}{{ .Address }}{{ end }}' \
  'call() { busybox wget -qO- 127.0.0.1:8080/out; }; until call >/dev/null; do busybox sleep 0.1; done; while :; do echo $(call || echo failed); busybox sleep 0.05; done >>/local/probes'
prints_in() { cat "$work/two/alloc/$web/t/local/$1"; }
until_text "web runs" '^running$' status_of web
web=$(alloc_of web)
until_text "its calls work" '^fine$' prints_in probes || exit

probed() { prints_in probes | wc -l; }
task_history() { for name in api web; do allocs_of $name | jq -c 'map([.ID, .ClientStatus, (.TaskStates[].Restarts)])'; done; }
before=$(task_history)
marks=0
mark() {
  local id; id=$(steppe operator api /v1/nodes | jq -r --arg name "$1" '.[] | select(.Name == $name) | .ID')
  steppe node meta apply -node-id "$id" "mark=$2" >/dev/null && steppe operator api "/v1/node/$id" | jq -r .Meta.mark
}
# Returns when both nodes have registered once more, and the probe has gone on for longer than a template waits.
undisturbed() {
  local name from
  marks=$((marks + 1))
  for name in one two; do until_text "$1: $name takes new metadata" "^$marks\$" mark $name "$marks" || exit; done
  from=$(probed)
  while [ "$(probed)" -lt $((from + 30)) ] && [ "$SECONDS" -lt 900 ]; do sleep 0.2; done

  expect_text "$1: no request has failed" '^0$' count_failed
  expect_text "$1: the template is whole" "^hello $node_ip\$" prints_in out
  expect "$1: no task has restarted" test "$(task_history)" = "$before"
}
count_failed() { prints_in probes | awk '$0 != "fine" { n++ } END { print n + 0 }'; }

undisturbed "metadata changes"
for signal in TERM KILL; do
  end $signal "$second"; start_second
  undisturbed "SIG$signal to the client"
  end $signal "$agent_pid"; start_first
  undisturbed "SIG$signal to the server"
done
end KILL "$agent_pid" "$second"; start_first; start_second
undisturbed "both are killed at once"

end TERM "$agent_pid"
end KILL "$second"; start_second
until_text "a client that restarts without a server resolves services" "^$node_ip\$" resolved api
start_first
undisturbed "a client restarts while the server is away"
for name in web api; do steppe job stop -detach $name >/dev/null; done
for name in web api; do until_text "$name stops" '^complete$' status_of $name; done
