#!/usr/bin/env bash
# Outgoing requests pass the agent's proxy and reach services by name. Health checks use no proxy.
# A burst passes a receiver's size limit whole and in order, and a receiver that keeps refusing is a condition.
. "$(dirname "$0")/../lib/site.sh"
/src/tests/integration/programs/request_log.py "$gateway" 3128 >requests 2>/dev/null &
disown
python3 /src/tests/integration/programs/log_receiver.py loki "$gateway" 3100 >pushed 2>receiver.log &
disown
agent_settings="logs {
  forward \"plain\" { address = \"http://$gateway:3100\" }
  forward \"labelled\" {
    address = \"http://$gateway:3100\"
    labels  = { $(printf '%s = "x", ' {a..h}) }
  }
}"
HTTP_PROXY=http://user:word@$gateway:3128 NO_PROXY=$gateway:5000,$gateway:3100 form_cluster s1
proxied="Basic $(printf user:word | base64)"

must steppe notify set -type heartbeat pager "http://$gateway:5000/gone"
must steppe job run -detach - <<'HCL'
job "burst" {
  task "t" {
    driver = "docker"
    config {
      image = "busybox:1"
      args  = ["sh", "-c", "seq 5000; while sleep 1; do echo tick >&2; done"]
    }
  }
}
HCL

must steppe job run -detach - <<HCL
job "receiver" {
  group "g" {
    network {
      port "http" { static = 3128 }
    }
    service {
      name    = "receiver"
      address = "$gateway"
      port    = "http"
      check {
        type     = "http"
        path     = "/ready"
        interval = "1s"
        timeout  = "5s"
      }
    }
    task "t" {
      driver = "docker"
      artifact { source = "http://files.test/artifact" }
      config {
        image = "busybox:1"
        args  = ["sleep", "1000"]
      }
    }
  }
}
HCL
until_text "an artifact passes the proxy" "^GET http://files.test/artifact $proxied" cat requests
until_text "a check does not" '^GET /ready direct' cat requests

notify() { steppe notify set -type ntfy phone "$1" && steppe notify test phone; cat requests; }
expect_text "a notification passes the proxy" "^POST http://ntfy.test/topic $proxied" notify http://ntfy.test/topic
until_text "and reaches a service" '^POST /topic direct' notify http://receiver.service.consul:3128/topic

upload() { AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b steppe operator snapshot schedule set -s3-endpoint "$1" s3://bucket; cat requests; }
expect_text "a snapshot passes the proxy" "^PUT http://s3.test/bucket/.* $proxied" upload http://s3.test
expect_text "and reaches a service" '^PUT /bucket/.* direct' upload http://receiver.service.consul:3128

by_time() { awk '/stream=stdout/ {print $(NF-1), $NF}' pushed | sort -uk1,1 | cut -d ' ' -f 2; }
causes() { query 'conditions?pending=true' '.. | .Cause? // empty'; }

until_text "the burst arrives" '^5000$' by_time
expect "each line has a later time than the one before" diff <(by_time) <(seq 5000)
until_text "a refusing notification target is a condition" 'target "pager".* 404' causes
until_text "so is a refusing log receiver, with its reason" 'receiver "labelled".*too many labels' causes

stop_agent_on s1
HTTP_PROXY=http://$gateway:9 start_agent_on s1
printf 'job "late" {\ntask "t" {\ndriver = "exec"\nartifact { source = "http://files.test/late" }\nconfig { command = "/bin/true" }\n}\n}\n' >late.hcl
await steppe job run -detach late.hcl
until_text "a dead proxy is named" "proxy in the agent's HTTP_PROXY is not reached .*add files.test to NO_PROXY" events_of late
end_test
