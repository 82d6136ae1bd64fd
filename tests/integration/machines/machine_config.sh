#!/usr/bin/env bash
# Where a machine's configuration comes from, by steppe-node and the agent's program in namespaces of the test's own: links with TLS
# and digests, by address and UUID, a cloud's metadata; and maintenance mode, which takes one over TLS by a code.
set -uo pipefail
[ "${1:-}" = inside ] || exec unshare --net --mount --uts "$0" inside
. "$(dirname "$0")/../lib/agent.sh"
node='' told=
quit() { [ -z "$node" ] || { kill -TERM "$node" 2>/dev/null; wait "$node" 2>/dev/null; node=; }; }
on_exit 'quit; kill $(jobs -p) 2>/dev/null; wait 2>/dev/null; rm -rf "$work"'
[ "$(id -u)" = 0 ] || skip_test "network namespaces need root"
mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /var/lib 2>/dev/null || true; mkdir -p /var/lib/dhcpcd
ip link set lo up
# What the machine has of a network: one end of a pair with an address of its own, and what answers there.
ip link add eth0 address 02:00:5e:10:00:01 type veth peer name far0; ip link set far0 up
ip addr add 192.168.70.5/24 dev eth0; ip link set eth0 up
ip addr add 169.254.169.254/32 dev lo

# What PID 1 would hear: a line a datagram.
python3 -c '
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind(sys.argv[1])
while True: print(s.recv(4096).decode(), flush=True)' "$work/notify" >"$work/told" 2>/dev/null &
# Servers of documents: https, http and both clouds.
openssl req -x509 -newkey rsa:2048 -nodes -keyout "$work/key.pem" -out "$work/ca.pem" -days 2 -subj /CN=test -addext subjectAltName=IP:127.0.0.1 2>/dev/null
mkdir -p "$work/www"
cat >"$work/serve.py" <<'PY'
import http.server, ssl, sys, threading
root, key, cert = sys.argv[1:4]
class Files(http.server.SimpleHTTPRequestHandler):
    def __init__(self, *a): super().__init__(*a, directory=root)
class Cloud(http.server.BaseHTTPRequestHandler):
    def answer(self, code, text=b""):
        self.send_response(code); self.send_header("Content-Length", str(len(text))); self.end_headers(); self.wfile.write(text)
    def do_PUT(self):
        self.answer(200, b"token-7") if self.path == "/latest/api/token" and self.headers.get("X-aws-ec2-metadata-token-ttl-seconds") else self.answer(403)
    def do_GET(self):
        if self.path == "/latest/user-data" and self.headers.get("X-aws-ec2-metadata-token") == "token-7": self.answer(200, open(root + "/ec2.hcl", "rb").read())
        elif self.path == "/computeMetadata/v1/instance/attributes/user-data" and self.headers.get("Metadata-Flavor") == "Google": self.answer(200, open(root + "/gce.hcl", "rb").read())
        else: self.answer(404)
def start(address, port, handler, tls=False):
    server = http.server.ThreadingHTTPServer((address, port), handler)
    if tls:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER); context.load_cert_chain(cert, key)
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever).start()
start("127.0.0.1", 8443, Files, True); start("127.0.0.1", 8080, Files); start("169.254.169.254", 80, Cloud)
PY
python3 "$work/serve.py" "$work/www" "$work/key.pem" "$work/ca.pem" >"$work/served" 2>&1 &
until_text "there are servers" '200' curl -sk -o /dev/null -w '%{http_code}' https://127.0.0.1:8443/

# machine NAME ARGUMENTS: a machine whose kernel has these; its sources lie in /run/NAME.
machine() {
  quit
  name=$1 told=$(wc -l <"$work/told")
  mkdir -p /run/"$name"/{proc,sys/class/net/eth0,sys/class/dmi/id,etc/ssl/certs,efi}
  echo "quiet $2" >/run/"$name"/proc/cmdline
  echo 1 >/run/"$name"/sys/class/net/eth0/type; echo 02:00:5e:10:00:01 >/run/"$name"/sys/class/net/eth0/address
  echo 12345678-ABCD-0000-0000-0123456789AB >/run/"$name"/sys/class/dmi/id/product_uuid
  cp "$work/ca.pem" /run/"$name"/etc/ssl/certs/ca-certificates.crt
  NOTIFY_SOCKET=$work/notify "$bin/steppe-node" machine -root /run/"$name" -agent "$bin/steppe" -dhcp /bin/false -run /run/"$name"/node -kind veth -port $((port + 2)) >"$work/$name.log" 2>&1 & node=$!
}
heard() { tail -n +$((told + 1)) "$work/told"; }
configured() { until_text "$1" '^X_STEPPE_HOLD=0$' heard; }
agent_has() { expect_text "$1" "$2" cat "/run/$name/node/agent.d/20-machine.hcl"; }
document() { printf 'version = 1\nidentity {\n  hostname = "%s"\n}\njoin {\n  servers = ["10.9.9.9"]\n}\n' "$1"; }

within() { printf 'agent {\n  bind_addr = "127.0.0.1"\n}\n'; }
document by-digest >"$work/www/a.hcl"; digest=$(sha256sum <"$work/www/a.hcl" | cut -d' ' -f1)
machine digest "steppe.config=http://127.0.0.1:8080/a.hcl steppe.config_sha256=$digest"
configured "a document over http with its digest"; agent_has "is the machine's" 'name = "by-digest"'
machine https 'steppe.config=https://127.0.0.1:8443/${uuid}/${mac}.hcl'
mkdir -p "$work/www/12345678-abcd-0000-0000-0123456789ab"; document by-tls >"$work/www/12345678-abcd-0000-0000-0123456789ab/02-00-5e-10-00-01.hcl"
configured "one over https with the machine's UUID and address"; agent_has "is the machine's, too" 'name = "by-tls"'
expect_text "the agent is to trust the same authorities" '^SSL_CERT_FILE=/run/https/node/trust/ca-certificates.crt$' cat /run/https/node/agent.env
document by-uuid >"$work/www/uuid-12345678-abcd-0000-0000-0123456789ab"
machine server 'steppe.config_server=https://127.0.0.1:8443/'
configured "what a server has by UUID"; agent_has "is taken where it has nothing by address" 'name = "by-uuid"'
printf '%s\nagent {\n  log_level = "DEBUG"\n}\n' "$(document on-ec2)" >"$work/www/ec2.hcl"; document on-gce >"$work/www/gce.hcl"
machine ec2 'steppe.metadata=ec2'
configured "user data of EC2"; agent_has "is taken" 'name = "on-ec2"'
expect_text "but no agent block from there" 'agent.{1,2} is not taken from an unsigned source' cat "$work/ec2.log"
machine gce 'steppe.metadata=gce'; configured "user data of GCE"; agent_has "is taken" 'name = "on-gce"'

# Whom nobody vouches for, and what is not what it should be: said, and the machine waits.
machine forged "steppe.hostname=x steppe.config=http://127.0.0.1:8080/a.hcl#sha256=$(printf '0%.0s' $(seq 64))"
until_text "a wrong digest is named" "SHA-256 is $digest, expected 0000" cat "$work/forged.log"
until_text "and a host name alone is not enough then" 'maintenance mode' heard
quit
mkdir -p /run/stranger/etc/ssl/certs
cp "$work/ca.pem" "$work/right.pem"; : >"$work/ca.pem"; machine stranger 'steppe.config=https://127.0.0.1:8443/a.hcl'; cp "$work/right.pem" "$work/ca.pem"
until_text "a certificate that nobody vouches for is named" 'configuration: fault=.*certificate' cat "$work/stranger.log"
until_text "and the machine waits" 'maintenance mode' heard
expect_text "nothing of it is taken" '^0$' bash -c "ls /run/stranger/node/agent.d 2>/dev/null | wc -l"

mkdir -p /run/lost/run/steppe; printf 'the disk that was booted from has not come' >/run/lost/run/steppe/storage.missing
machine lost 'steppe.hostname=x'
until_text "a machine whose disk has not come does not go on with a host name alone" '^STATUS=maintenance mode: its disk has not come; it reboots in 15 minutes$' heard

# Maintenance mode.
printf 'version = 1\nidentity {\n  hostname =\n}\n' >/run/esp.hcl; mkdir -p /run/alone/efi; cp /run/esp.hcl /run/alone/efi/steppe.hcl
machine alone ''
until_text "a broken file is named, with its place" 'fault="?/efi/steppe.hcl:3,' cat "$work/alone.log"
until_text "the console has the address" '^STATUS=maintenance: https://192\.168\.70\.5:' heard
until_text "a code" '^STATUS=maintenance: code [A-Z2-9]{5}-[A-Z2-9]{5}$' heard
until_text "and the key" '^STATUS=maintenance: pin sha256//[A-Za-z0-9+/]{43}=$' heard
code=$(heard | sed -n 's/^STATUS=maintenance: code //p'); pin=$(heard | sed -n 's/^STATUS=maintenance: pin //p')
ask() { curl -sk --max-time 20 -o "$work/answer" -w '%{http_code}' "$@"; }
url=https://127.0.0.1:$((port + 2))/v1/machine
expect_text "the agent is held back" '^X_STEPPE_HOLD=1$' heard
expect_text "without the code: nothing" '^401$' ask "$url/status"
expect_text "with another key: no connection" '^000$' ask --pinnedpubkey "sha256//$(printf 'A%.0s' $(seq 43))=" -H "Authorization: Bearer $code" "$url/status"
expect_text "its state" '^200$' ask --pinnedpubkey "$pin" -H "Authorization: Bearer $code" "$url/status"
expect_text "with what is wrong" '/efi/steppe.hcl:3,' jq -r '.Lines[]' "$work/answer"
document late | sed 's/hostname/hostnam/' >"$work/wrong.hcl"; { document late; within; } >"$work/right.hcl"
expect_text "a document with a fault is refused" '^400$' ask --pinnedpubkey "$pin" -H "Authorization: Bearer $code" -T "$work/wrong.hcl" "$url/config"
expect_text "and the fault named" 'config:3,3' cat "$work/answer"
head -c 1100000 /dev/zero >"$work/large"
document late >"$work/closed.hcl"
expect_text "one that would lock its owner out, too" '^400$' ask --pinnedpubkey "$pin" -H "Authorization: Bearer $code" -T "$work/closed.hcl" "$url/config"
expect_text "with what to do" 'add agent \{ bind_addr' cat "$work/answer"
expect_text "a large one is refused" '^413$' ask -H "Authorization: Bearer $code" -T "$work/large" "$url/config"
expect_text "a good one is taken" '^200$' ask --pinnedpubkey "$pin" -H "Authorization: Bearer $code" -T "$work/right.hcl" "$url/config"
configured "and the machine goes on"; agent_has "with it" 'name = "late"'
expect_text "it is kept" '"late"' cat /run/alone/state/config/steppe.hcl
until_text "nobody answers any more" '^000$' ask "$url/status"
machine alone ''
configured "the next start finds it"; agent_has "too" 'name = "late"'

# Another address while it runs: the old one goes, as another machine may get it.
with_address() { printf 'version = 1\nidentity {\n  hostname = "moves"\n}\nnetwork {\n  link "uplink" {\n    name = "eth0"\n    dhcp = false\n    addresses = ["10.%s.0.5/24"]\n    gateway = "10.%s.0.1"\n  }\n}\n' "$1" "$1"; }
addresses() { ip -4 addr show eth0 | grep -o 'inet [^ ]*' | tr '\n' ' '; }
mkdir -p /run/moves/state/config; with_address 7 >/run/moves/state/config/steppe.hcl
machine moves ''
configured "a machine with an address of its own"
until_text "has it" 'default via 10\.7\.0\.1 dev eth0' ip route
with_address 8 >/run/moves/state/config/steppe.hcl; kill -HUP $node
until_text "another one counts at once" 'default via 10\.8\.0\.1 dev eth0' ip route
expect_text "in its place" '^inet 192\.168\.70\.5/24 inet 10\.8\.0\.5/24 $' addresses
quit; ip addr del 10.8.0.5/24 dev eth0

# One that is typed on the console helps out until a document has another.
mkdir -p /run/typed/sys/class/tty/console /run/typed/dev; echo ttyS0 >/run/typed/sys/class/tty/console/active; mkfifo "$work/keys"
python3 -c '
import os, pty, sys, tty
ours, theirs = pty.openpty(); tty.setraw(theirs); os.symlink(os.ttyname(theirs), sys.argv[1])
for line in sys.stdin: os.write(ours, line.encode())' /run/typed/dev/ttyS0 <"$work/keys" & exec 7>"$work/keys"
until_text "a console" 'ttyS0' ls /run/typed/dev
machine typed ''
until_text "waits" '^STATUS=maintenance: code [A-Z2-9]{5}-' heard
echo 'address 10.5.0.5/24 device eth0' >&7
until_text "the typed address is there" 'inet 10\.5\.0\.5/24' addresses
{ with_address 6; within; } >"$work/right.hcl"
expect_text "a document with another is taken" '^200$' ask -H "Authorization: Bearer $(heard | sed -n 's/^STATUS=maintenance: code //p' | tail -n 1)" -T "$work/right.hcl" "$url/config"
configured "and the machine goes on"
until_text "with that one alone" '^inet 192\.168\.70\.5/24 inet 10\.6\.0\.5/24 $' addresses
echo 'address 10.4.0.5/24 device eth0' >&7
until_text "a machine that has its configuration takes one there, too" '^inet 192\.168\.70\.5/24 inet 10\.4\.0\.5/24 $' addresses
exec 7>&-; quit; ip addr del 10.4.0.5/24 dev eth0

# Guessing.
machine guess ''
until_text "one that guesses" 'code [A-Z2-9]{5}-' heard
for _ in 1 2 3 4 5; do ask -H 'Authorization: Bearer AAAAA-AAAAA' "$url/status" >/dev/null; done
expect_text "waits" '^429$' ask -H "Authorization: Bearer $(heard | sed -n 's/^STATUS=maintenance: code //p')" "$url/status"
expect_text "and is named" 'wrong code from 127\.0\.0\.1' cat "$work/guess.log"
kill -TERM $node; wait $node; code=$?; node=
[ $code = 0 ] && ok "it ends on SIGTERM" || bad "it ends on SIGTERM with $code"
until_text "nobody answers then" '^000$' ask "$url/status"
mkdir -p /run/standalone/sys/class/net/eth0/device; echo DRIVER=x >/run/standalone/sys/class/net/eth0/device/uevent
machine standalone 'steppe.standalone'
configured "a node by itself, where it is asked for"
expect_text "has a name of its own" '^steppe-02005e100001$' uname -n
expect_text "is reached only from within" 'bind_addr = "127.0.0.1"' cat /run/standalone/node/agent.d/15-alone.hcl
until_text "and says how others would reach it" '^STATUS=only its own tasks reach its API; for others add agent .* on the ESP$' heard
quit

# The clock's keeper, without the right to set a clock: it would be that of whoever runs this test.
cat >"$work/time.py" <<'PY'
import socket, struct, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(("127.0.0.1", int(sys.argv[1])))
while True:
    asked, who = s.recvfrom(512)
    print("asked", flush=True)
    stamp = struct.pack(">II", (2208988800 + 2208988800) % 2**32, 0)  # the first of January 2040
    s.sendto(bytes([0x24, 2, 6, 0xec]) + bytes(12) + stamp + asked[40:48] + stamp + stamp, who)
PY
python3 "$work/time.py" $((port + 3)) >"$work/asked" 2>&1 &
python3 "$work/time.py" $((port + 4)) >"$work/asked.other" 2>&1 &
told=$(wc -l <"$work/told"); mkdir -p /run/clock/time; echo "server 127.0.0.1:$((port + 3))" >/run/clock/time/servers
NOTIFY_SOCKET=$work/notify setpriv --bounding-set=-sys_time "$bin/steppe-node" time -run /run/clock >"$work/clock.log" 2>&1 & node=$!
until_text "the clock's keeper holds nobody up" '^READY=1$' heard
until_text "it would set the clock to what its server says" 'the clock is not kept: off_by=1[0-9]{5}h.*set the clock' cat "$work/clock.log"
until_text "the console hears that it may not" '^STATUS=the clock cannot be set: ' heard
asker=$(pgrep -P $node); expect_text "who hears servers has no capability" '^CapEff:[[:space:]]0*$' cat "/proc/$asker/status"
expect_text "and a filter of its calls" '^Seccomp:[[:space:]]2$' cat "/proc/$asker/status"
printf 'server 127.0.0.1:%s\nlisten on *\n' $((port + 4)) >/run/clock/time/servers
until_text "other servers: they are asked" asked cat "$work/asked.other"
kill -KILL "$(pgrep -P $node)"
until_text "one that ends is said" 'ended by itself' cat "$work/clock.log"
until_text "and started again" '^[0-9]+$' pgrep -P $node
kill -TERM $node; wait $node; code=$?; node=
[ $code = 0 ] && ok "it ends on SIGTERM" || bad "it ends on SIGTERM with $code"
[ $failures = 0 ] || { tail -n 40 "$work"/*.log "$work/served"; tail -n 40 "$work/told"; }
end_test
