#!/usr/bin/env bash
# Connect between two nodes in network namespaces of their own, with ACLs: mutual TLS on the wire, intentions, health, a dead agent.
# shellcheck disable=SC2016 # tasks expand these
. "$(dirname "$0")/../lib/service.sh"
configure; printf 'name = "one"\nacl { enabled = true }\nadvertise {\n rpc = "%s"\n serf = "%s"\n http = "%s"\n}\n' $node_ip $node_ip $node_ip >>"$work/agent.hcl"
sed '/^advertise/,$d; s/up0/far0/; s/"one"/"two"/' "$work/agent.hcl" >"$work/two.hcl"
"$bin/steppe" agent -server -client -bootstrap-expect 1 -bind 0.0.0.0 -http-port "$port" -data-dir "$data" -config "$work/agent.hcl" >>"$work/agent.log" 2>&1 &
agent_pid=$!
start_second() {
  nsenter --net="/proc/$neighbour/ns/net" "$bin/steppe" agent -client -servers $node_ip -bind 10.99.0.2 -data-dir "$work/two" -config "$work/two.hcl" >>"$work/agent.log" 2>&1 &
  second=$!; started+=($!)
}
start_second
until_text "ACLs are set up" SecretID steppe acl bootstrap -json || exit
STEPPE_TOKEN=$(jq -r .SecretID "$work/out"); export STEPPE_TOKEN
allocs_of() { steppe operator api "/v1/job/$1/allocations"; }

# group JOB NODE COUNT SERVICE-KEYS TASK-KEYS SCRIPT
group() {
  cat >"$work/$1.hcl" <<HCL
job "$1" {
  group "g" {
    count = $3
    constraint {
      attribute = "\${node.unique.name}"
      value     = "$2"
    }
    network {
      mode = "bridge"
      port "metrics" { to = 9102 }
    }
    update { min_healthy_time = "100ms" }
    service {
      name = "$1"
      $4
    }
    task "t" {
      driver = "exec"
      config {
        command = "/bin/busybox"
        args    = ["sh", "-c", "$6"]
      }
      $5
    }
  }
}
HCL
  steppe job run -detach "$work/$1.hcl" >"$work/$1.out" 2>&1 || { bad "$1 is accepted"; cat "$work/$1.out"; }
}
group api one 2 'port = "9001"
      connect {
        sidecar_service {}
      }
      check {
        type     = "http"
        path     = "/ok"
        expose   = true
        interval = "1s"
        timeout  = "5s"
      }' '' 'cd /local; echo public >ok; echo confidential-$NOMAD_ALLOC_INDEX >word; exec busybox httpd -f -p 127.0.0.1:9001'
group web two 1 'connect {
        sidecar_service {
          proxy {
            config { envoy_prometheus_bind_addr = "0.0.0.0:9102" }
            upstreams {
              destination_name = "api"
              local_bind_port  = 80
            }
          }
        }
        sidecar_task {
          resources { memory = 20 }
        }
      }' '' 'exec busybox sleep 1000'
for name in api web; do until_text "$name is deployed" '^Status += successful' steppe job deployments -latest $name || exit; done
expect_text "nothing of it is named as not acted on" '^0$' grep -c 'not acted' "$work/web.out"
expect_text "the sidecar is a task" '^Task "connect-proxy-web" \(prestart sidecar\) is "running"' steppe alloc status "$(alloc_of web)"
expect_text "which takes no command" 'no command can be run in a Connect sidecar' steppe alloc exec -i=false -task connect-proxy-web "$(alloc_of web)" /bin/true
proxy=$(pgrep --ns $$ --nslist mnt -n '^steppe-proxy')
expect_text "runs a program of its own" '/client/steppe-proxy$|/portable/steppe$' readlink "/proc/$proxy/exe"
expect_text "and is not root's" '^65534 65534 65534 65534 0000000000000000 2$' awk '/^Uid/ {u = $2 " " $3 " " $4 " " $5} /^CapEff/ {c = $2} /^Seccomp:/ {print u, c, $2}' "/proc/$proxy/status"

call() { inside web /bin/busybox sh -c 'busybox wget -qO- http://$NOMAD_UPSTREAM_ADDR_api/word || echo failed'; }
answers() { for _ in 1 2 3 4; do call 2>/dev/null; done | sort -u | xargs; }
expect_text "with ACLs, nothing connects without an intention" '^failed$' answers
until_text "the caller's allocation says why" 'refuses "web": see `steppe intention check web api`' events_of web
until_text "and the called one" 'intentions do not allow "web" to connect to "api"' events_of api
STEPPE_TOKEN='' expect_text "an intention needs a token" 'Permission denied' steppe intention create web api
expect_text "and names" 'name or "\*", not "a b"' steppe intention create 'a b' api
expect_text "an intention is made" 'Created: web => api \(allow\)' steppe intention create web api

python3 -c '
import socket, sys
wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
wire.bind(("up0", 0))
with open(sys.argv[1], "wb", buffering=0) as out:
    while True:
        out.write(wire.recv(65536))' "$work/capture" &
started+=($!)
until_text "the link between the nodes is captured" capture ls "$work"
until_text "web reaches both instances on the other node" '^confidential-0 confidential-1$' answers
api=$(steppe operator api /v1/job/api/allocations | jq -r 'map(select(.Name == "api.g[0]"))[0].ID')
port_named() { steppe operator api "/v1/allocation/$1" | jq -r --arg name "$2" '.AllocatedResources.Shared.Ports[] | select(.Label == $name) | "\(.HostIP):\(.Value)"'; }
exposed=$(port_named "$api" svc_api_ck_0)
expect_text "an exposed path is served to anybody" '^public$' outside curl -s -m 10 "http://$exposed/ok"
expect_text "and no other" 'not exposed' outside curl -s -m 10 --path-as-is "http://$exposed/ok/../word"
until_text "the capture shows that plain request" '^[1-9]' grep -ac 'GET /ok HTTP' "$work/capture"
expect_text "and nothing of what went through Connect" '^0$' grep -ac -e 'GET /word' -e confidential "$work/capture"
expect_text "the sidecar counts connections" 'cx_total\{local_cluster="web",envoy_cluster_name="api"\} [1-9]' get "http://$(port_named "$(alloc_of web)" metrics)/metrics"

leaf() { get -H "X-Consul-Token: $1" "$consul_api/v1/agent/connect/ca/leaf/$2"; }
group native one 1 'port = "9001"
      connect { native = true }' 'consul {}' 'echo $CONSUL_HTTP_ADDR $CONSUL_HTTP_TOKEN; exec busybox sleep 1000'
until_text "a native service is told where to ask" '^consul.service.consul:8500 ' log_of native
token=$(log_of native | cut -d' ' -f2)
expect_text "it gets no other service's certificate" 'Permission denied' leaf "$token" web
leaf "$token" native >"$work/leaf"
jq -r .CertPEM,.PrivateKeyPEM "$work/leaf" >"$work/native.pem"
expect_text "its own names it" 'URI:spiffe://[0-9a-f-]+\.consul/ns/default/dc/dc1/svc/native$' openssl x509 -in "$work/native.pem" -noout -ext subjectAltName
authorize() { get -H "X-Consul-Token: $token" -d "{\"Target\":\"api\",\"ClientCertURI\":$(jq .ServiceURI "$work/leaf")}" "$consul_api/v1/agent/connect/authorize"; }
expect_text "it can ask about intentions" '"Authorized":false' authorize
steppe intention create native api >/dev/null
public=$(port_named "$api" connect-proxy-api)
until_text "with its certificate it reaches a sidecar" '^confidential-0$' get -k --cert "$work/native.pem" "https://$public/word"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=native -addext "subjectAltName=URI:$(jq -r .ServiceURI "$work/leaf")" \
  -keyout "$work/forged.pem" -out "$work/forged.pem" 2>/dev/null
refused "the same name from another authority does not" 'alert (unknown ca|decrypt error|bad certificate)' get -S -k --cert "$work/forged.pem" "https://$public/word"
until_text "which is an event" 'its certificate is not a valid one of this cluster' events_of api

steppe alloc exec -i=false -task t "$api" /bin/busybox rm /local/ok
until_text "an instance whose check fails gets no calls" '^confidential-1$' answers

inner=$(task_pid "$(alloc_of web)" t)
kill -KILL "$second"; wait "$second" 2>/dev/null
expect_text "calls go on while the caller's agent is dead" '^confidential-1$' nsenter --net="/proc/$inner/ns/net" curl -s -m 10 http://127.0.0.1/word
start_second
steppe alloc exec -i=false -task t "$api" /bin/busybox touch /local/ok
until_text "the next agent keeps the sidecar up to date" '^confidential-0 confidential-1$' answers

# From here on nothing can be written to the sidecars' directories on disk.
for dir in "$data"/alloc/*/connect-proxy-api/{local,tmp}; do mount -t tmpfs -o ro none "$dir"; done
expect_text "a mistyped name is pointed out" 'No service "apii" is listed' steppe intention create -deny web apii
expect_text "an intention is replaced, whatever its case" '^Created: Web => API \(deny\)$' steppe intention create -deny Web API
until_text "and blocks the calls, also with a disk that takes no writes" '^failed$' answers
umount "$data"/alloc/*/connect-proxy-api/{local,tmp}
expect_text "intention check agrees" '^Denied by the intention web => api' steppe intention check web api
expect_text "intention list has both" '^web +api +deny' steppe intention list
expect_text "an intention is deleted" 'Intention deleted' steppe intention delete web api
expect_text "once" 'intention not found' steppe intention delete web api
for name in api web native; do steppe job stop -detach $name >/dev/null; done
for name in api web native; do until_text "$name stops with its sidecar" '^(complete ?)+$' status_of $name; done

steppe job init -connect "$work/example.hcl" >/dev/null; steppe intention create count-dashboard count-api >/dev/null 2>&1
steppe job run -detach "$work/example.hcl" >/dev/null 2>&1
dashboard() { steppe alloc logs -task dashboard "$(allocs_of countdash | jq -r 'map(select(.TaskGroup == "dashboard"))[0].ID')"; }
until_text "the example of job init runs" '^42$' dashboard
steppe job stop -detach countdash >/dev/null
until_text "and stops" '^complete complete$' status_of countdash
end_test
