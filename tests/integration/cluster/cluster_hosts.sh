#!/usr/bin/env bash
# Five hosts with the configuration files that Nomad's own documents show: three servers
# that share a key, two clients without any. Then the same with certificates made by openssl. What was said between the hosts is captured:
# none of it can be read.
. "$(dirname "$0")/../lib/site_plain.sh"
hosts=(s1 s2 s3 c1 c2)
for host in "${hosts[@]}"; do add_host "$host"; done

# Every frame that enters or leaves a host, as it is.
python3 -u - "$work/frames" "${hosts[@]/#/to-}" <<'PY' &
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

# start_with FILE HOST...: that is the whole configuration of a new agent.
start_with() {
  local host
  for host in "${@:2}"; do
    rm "$host"/config/*
    sed "s|/var/lib/nomad|&-$1|" "$1.hcl" >"$host/config/agent.hcl"
    start_agent_on "$host"
  done
}
stop_all() { local host; for host in c1 c2 s1 s2 s3; do stop_agent_on $host; done; }
# These agents serve the API only to their own host.
query_on() { steppe_on "$1" operator api "/v1/$2" | jq -r "$3"; }
plugin='plugin "raw_exec" {
  config {
    enabled = true
  }
}'
cat >"$work/server.hcl" <<HCL
datacenter = "dc1"
data_dir   = "/var/lib/nomad"
server {
  enabled          = true
  bootstrap_expect = 3
  encrypt          = "$cluster_key"
  server_join {
    retry_join     = ["${address[s1]}", "${address[s2]}", "${address[s3]}"]
    retry_max      = 3
    retry_interval = "15s"
  }
}
HCL
cat >"$work/client.hcl" <<HCL
datacenter = "dc1"
data_dir   = "/var/lib/nomad"
client {
  enabled = true
  server_join {
    retry_join = ["${address[s1]}", "${address[s2]}:4647"]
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
  until_text "$1: a leader" "^\"10\.96\.0\.[123]:4647\"$" steppe_on s1 operator api /v1/status/leader
  until_text "$1: both clients are ready" '^2$' query_on s2 nodes 'map(select(.Status == "ready")) | length'
  expect "$1: a client takes a job" steppe_on c1 job run -detach "$work/job.hcl"
  until_text "$1: it runs on both" '^2$' query_on s3 job/marked-job-31337/allocations 'map(select(.ClientStatus == "running")) | length'
  until_text "$1: its log is read from another client" '^marked-log-31337$' steppe_on c1 alloc logs "$(steppe_on s1 operator api /v1/job/marked-job-31337/allocations | jq -r '.[] | select(.NodeName == "c2") | .ID')"
  expect_text "$1: a command runs inside" '^marked-exec-31337$' steppe_on c2 alloc exec -t=false -i=false -job marked-job-31337 /bin/echo marked-exec-31337
}

start_with server s1 s2 s3; start_with client c1 c2
works "with a key"
sed "s|$cluster_key|$(openssl rand -base64 32)|; s/bootstrap_expect.*//" "$work/server.hcl" >"$work/stranger.hcl"
steppe_on c2 agent -config "$work/stranger.hcl" -node stranger -data-dir "$work/data-stranger" -http-port 14646 >"$work/stranger.log" 2>&1 </dev/null &
until_text "a server with another key is refused, and told why" 'the servers of this cluster share a key' cat "$work/stranger.log" s1/agent.log
kill "$(pgrep -nf "agent -config $work/stranger.hcl")"
steppe_on s1 job stop -detach -purge marked-job-31337 >/dev/null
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
start_with server-tls s1 s2 s3; start_with client-tls c1 c2
works "with certificates"
stop_agent_on c2; start_with client c2
until_text "a client without a certificate is refused" 'no connection with another agent' tail -n 5 c2/agent.log
stop_all

kill "$writer"; wait "$writer" 2>/dev/null
size=$(stat -c %s "$work/frames")
[ "$size" -gt 100000 ] && ok "the capture has what was said ($size bytes)" || bad "the capture has what was said: $size bytes"
expect_text "none of the marked words is in it" '^0$' grep -a -c 'marked-' "$work/frames"
end_test
