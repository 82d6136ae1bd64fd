# Sourced by consul.sh and consul_real.sh, which define start_consul.
# shellcheck shell=bash disable=SC2016,SC2154 # templates and tasks expand these; the libraries set the variables
instances() { get "$consul_api/v1/health/service/$1"; }
registration() { instances app | jq -cS '.[].Service | [.Address, .Port, .Tags, .Meta.team, .Weights.Passing]'; }
check_states() { instances app | jq -r '[.[].Checks[] | select(.ServiceID != "") | "\(.Name):\(.Type):\(.Status)"] | sort | join(" ")'; }
script_output() { instances app | jq -r '.[].Checks[] | select(.Name == "script") | .Output'; }
put_word() { get -X PUT -d "$1" "$consul_api/v1/kv/app/word" >/dev/null; }

start_consul 8500 8600
configure
cat >>"$work/agent.hcl" <<'HCL'
plugin "raw_exec" {
  config { enabled = true }
}
server { bootstrap_expect = 1 }
consul { address = "127.0.0.1:8500" }
HCL
start_node
expect_text "node status names the catalogue" '^Service Catalog += consul' steppe node status -self
expect_text "and Consul's version" '^consul.version += [0-9]' steppe node status -self -verbose
until_text "the server registers itself" '"rpc"' instances nomad

# The test decides what the checks find: the HTTP check needs www/ok, and the script check prints www/script.
mkdir "$work/www"
cat >"$work/app.hcl" <<HCL
job "app" {
  group "g" {
    network {
      port "http" { static = 8080 }
    }
    service {
      name = "app"
      port = "http"
      tags = ["blue", "\${NOMAD_JOB_NAME}"]
      meta { team = "shop" }
      weights { passing = 3 }
      check {
        name     = "page"
        type     = "http"
        path     = "/ok"
        interval = "1s"
        timeout  = "5s"
      }
      check {
        name     = "port"
        type     = "tcp"
        interval = "1s"
        timeout  = "5s"
      }
      check {
        name     = "script"
        type     = "script"
        task     = "t"
        command  = "/bin/sh"
        args     = ["-c", "cat $work/www/script || exit 2"]
        interval = "1s"
        timeout  = "5s"
      }
    }
    update { min_healthy_time = "100ms" }
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/busybox"
        args    = ["httpd", "-f", "-p", "8080", "-h", "$work/www"]
      }
      $(template '{{ key "app/word" }} [{{ range service "app" }}{{ .Address }}:{{ .Port }} {{ .Status }}{{ end }}]')
    }
  }
}
HCL
put_word first
expect "a job is accepted" steppe job run -detach "$work/app.hcl"
until_text "its service is registered" '^\["10.99.0.1",8080,\["blue","app"\],"shop",3\]$' registration || { events_of app; exit; }
until_text "with its checks" '^page:http:critical port:tcp:passing script:ttl:critical$' check_states
expect_text "a template reads a key, and no unhealthy instance" '^first \[\]$' rendered app
expect_text "the deployment waits for the checks" '^version 0 running' deployment_of app

echo fine | tee "$work/www/ok" >"$work/www/script"
until_text "the checks pass" '^page:http:passing port:tcp:passing script:ttl:passing$' check_states
until_text "Consul has the script's output" '^fine$' script_output
until_text "the deployment succeeds" '^version 0 successful' deployment_of app
until_text "the template follows the service" '^first \[10.99.0.1:8080 passing\]$' rendered app
put_word second
until_text "and the key" '^second \[10' rendered app

rm "$work/www/script"
until_text "a script that fails is reported" '^page:http:passing port:tcp:passing script:ttl:critical$' check_states
until_text "and the instance leaves the template" '^second \[\]$' rendered app
echo fine >"$work/www/script"
until_text "until it passes again" '^second \[10' rendered app

kill -KILL "$consul_pid"; wait "$consul_pid" 2>/dev/null
until_text "an outage is logged" 'Consul is not told of services' cat "$work/agent.log"
expect_text "the catalogue does not flip" '^Service Catalog += consul' steppe node status -self
expect_text "and the task keeps its file" '^second \[10' rendered app
start_consul 8500 8600
until_text "a Consul that has lost the service gets it again" '^page:http:passing port:tcp:passing script:ttl:passing$' check_states

steppe job stop -detach app >/dev/null
until_text "a stopped job's service is deregistered" '^\[\]$' instances app
until_text "and its task ends" '^complete$' status_of app
