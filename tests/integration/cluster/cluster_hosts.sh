#!/usr/bin/env bash
# Five hosts (network namespaces on a bridge of their own) with the configuration files that Nomad's own documents show: three servers
# that share a key, two clients without any. Then the same with certificates made by openssl. What was said between the hosts is captured:
# none of it can be read.
. "$(dirname "$0")/../lib/agent.sh"
. "$(dirname "$0")/../lib/cluster.sh"
make_hosts 5 "10.207.$slot"

# Every frame that enters or leaves a host, as it is.
python3 -u - "$work/frames" "$tag"-{1,2,3,4,5} <<'PY' &
import selectors, socket, sys
with open(sys.argv[1], "wb") as out, selectors.DefaultSelector() as ports:
    for name in sys.argv[2:]:
        port = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.ntohs(3))
        port.bind((name, 0))
        ports.register(port, selectors.EVENT_READ)
    while True:
        for ready, _ in ports.select():
            out.write(ready.fileobj.recv(65535))
        out.flush()
PY
writer=$!

stop_all() { local name; for name in "${!pids[@]}"; do kill -TERM "${pids[$name]}"; done; for name in "${!pids[@]}"; do wait "${pids[$name]}"; done; pids=(); }
plugin='plugin "raw_exec" {
  config {
    enabled = true
  }
}'
cat >"$work/server.hcl" <<HCL
datacenter = "dc1"
data_dir   = "/opt/nomad/data"
server {
  enabled          = true
  bootstrap_expect = 3
  encrypt          = "$cluster_key"
  server_join {
    retry_join     = ["$net.1", "$net.2", "$net.3"]
    retry_max      = 3
    retry_interval = "15s"
  }
}
HCL
cat >"$work/client.hcl" <<HCL
datacenter = "dc1"
data_dir   = "/opt/nomad/data"
client {
  enabled = true
  server_join {
    retry_join = ["$net.1", "$net.2:4647"]
  }
  meta {
    note = "marked-metadata-31337"
  }
}
$plugin
HCL
cat >"$work/job.hcl" <<'HCL'
job "marked-job-31337" {
  group "g" {
    count = 2
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo marked-log-31337; exec sleep 100000"]
      }
      env {
        WORD = "marked-env-31337"
      }
      resources {
        cpu    = 20
        memory = 16
      }
    }
  }
}
HCL
works() {  # WHAT
  until_text "$1: a leader" "^\"$net\.[123]:4647\"$" on 1 steppe operator api /v1/status/leader
  until_text "$1: both clients are ready" '^2$' sh -c "ip netns exec $tag-2 env STEPPE_ADDR=http://127.0.0.1:4646 $bin/steppe node status | grep -c ready"
  expect "$1: a client takes a job" on 4 steppe job run -detach "$work/job.hcl"
  until_text "$1: it runs on both" '^2$' sh -c "ip netns exec $tag-3 env STEPPE_ADDR=http://127.0.0.1:4646 $bin/steppe operator api /v1/job/marked-job-31337/allocations | jq '[.[] | select(.ClientStatus == \"running\")] | length'"
  until_text "$1: its log is read from another client" '^marked-log-31337$' on 4 steppe alloc logs "$(on 1 steppe operator api /v1/job/marked-job-31337/allocations | jq -r '.[] | select(.NodeName == "host-5") | .ID')"
  expect_text "$1: a command runs inside" '^marked-exec-31337$' on 5 steppe alloc exec -t=false -i=false -job marked-job-31337 /bin/echo marked-exec-31337
}

for n in 1 2 3; do start_on_host $n server; done; for n in 4 5; do start_on_host $n client; done
works "with a key"
sed "s|$cluster_key|$(openssl rand -base64 32)|; s/bootstrap_expect.*//" "$work/server.hcl" >"$work/stranger.hcl"
ip netns exec "$tag-5" "$bin/steppe" agent -config "$work/stranger.hcl" -node stranger -data-dir "$work/data-stranger" -http-port 14646 >"$work/stranger.log" 2>&1 </dev/null &
pids[stranger]=$!
until_text "a server with another key is refused, and told why" 'the servers of this cluster share a key' cat "$work/stranger.log" "$work/host-1.log"
on 1 steppe job stop -detach -purge marked-job-31337 >/dev/null
stop_all

# Certificates as Nomad's documents have them made, with names for roles.
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN=ca -keyout "$work/ca-key.pem" -out "$work/ca.pem" 2>/dev/null
for role in server client; do
  openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$role.global.nomad" -keyout "$work/$role-key.pem" -out "$work/$role.csr" 2>/dev/null
  openssl x509 -req -in "$work/$role.csr" -CA "$work/ca.pem" -CAkey "$work/ca-key.pem" -days 30 -extfile <(printf 'subjectAltName=DNS:%s.global.nomad,DNS:localhost,IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth\n' $role) -out "$work/$role.pem" 2>/dev/null
  cat >"$work/$role-tls.hcl" <<HCL
$(grep -v encrypt "$work/$role.hcl")
tls {
  rpc                    = true
  ca_file                = "$work/ca.pem"
  cert_file              = "$work/$role.pem"
  key_file               = "$work/$role-key.pem"
  verify_server_hostname = true
}
HCL
done
for n in 1 2 3; do start_on_host $n server-tls; done; for n in 4 5; do start_on_host $n client-tls; done
works "with certificates"
kill "${pids[host-5]}"; wait "${pids[host-5]}"; start_on_host 5 client
until_text "a client without a certificate is refused" 'no connection with another agent' tail -n 5 "$work/host-5.log"
stop_all

kill "$writer"; wait "$writer" 2>/dev/null; writer=
size=$(stat -c %s "$work/frames")
[ "$size" -gt 100000 ] && ok "the capture has what was said ($size bytes)" || bad "the capture has what was said: $size bytes"
expect_text "none of the marked words is in it" '^0$' grep -a -c 'marked-' "$work/frames"
end_test
