#!/usr/bin/env bash
# The archive's program: one file, with nothing beside it. It loads nothing of the host's, and runs a job in a root that holds nothing else.
. "$(dirname "$0")/../lib/agent.sh"
portable=$(dirname "$bin")/portable/steppe
expect_text "no interpreter and no library is named in it" '^0$' sh -c "readelf -lWd '$portable' | grep -cE 'INTERP|NEEDED'"

# A folder of any name, and around it nothing but what the kernel shows.
root=$work/root place="/any where/steppe"
mkdir -p "$root$place/bin" "$root"/{proc,dev,sys,data}
cp "$portable" "$root$place/bin/"
ln -s ".$place/bin/steppe" "$root/nomad"
cat >"$root/hello.hcl" <<HCL
job "hello" {
  type = "batch"
  group "one" {
    task "say" {
      driver = "raw_exec"
      config {
        command = "$place/bin/steppe"
        args    = ["version"]
      }
      artifact {
        source = "http://files.example:$((port + 1))/word"
      }
      template {
        data        = "{{ env \"NOMAD_JOB_NAME\" }}"
        destination = "local/name"
      }
    }
  }
}
HCL
cat >"$root/agent.hcl" <<'HCL'
tls {
  http      = true
  ca_file   = "/nomad-agent-ca.pem"
  cert_file = "/global-server-nomad.pem"
  key_file  = "/global-server-nomad-key.pem"
}
HCL
mkdir "$root/etc"; echo 'nameserver 127.0.0.1' >"$root/etc/resolv.conf"
mkdir "$work/www"; echo word >"$work/www/word"
cat >"$work/inside.sh" <<IN
set -u
cd "$work"
mount --make-rprivate / && mount --bind root root && mount -t proc proc root/proc && mount --rbind /dev root/dev && mount --rbind /sys root/sys || exit 1
ip link set lo up
busybox httpd -f -p 127.0.0.1:$((port + 1)) -h www & files=\$!
dnsmasq --keep-in-foreground --conf-file=/dev/null --user=root --no-resolv --no-hosts --listen-address=127.0.0.1 --address=/files.example/127.0.0.1 & names=\$!
nomad() { env -i NOMAD_ADDR=http://127.0.0.1:$port /usr/sbin/chroot root /nomad "\$@"; }
env -i /usr/sbin/chroot root "$place/bin/steppe" agent -dev -data-dir /data -http-port $port >agent.log 2>&1 & agent=\$!
for _ in \$(seq 300); do nomad node status 2>/dev/null | grep -q ready && break; kill -0 \$agent || break; sleep 0.1; done
nomad job run /hello.hcl
for _ in \$(seq 300); do nomad job status hello | grep -q ' complete ' && break; sleep 0.1; done
nomad job status hello
echo "it said: \$(nomad alloc logs -job hello)"
alloc=\$(nomad job allocs -json hello | jq -r '.[0].ID')
echo "artifact: \$(nomad alloc fs \$alloc say/local/word)"
echo "completed: \$(env -i NOMAD_ADDR=http://127.0.0.1:$port COMP_LINE='nomad job status he' /usr/sbin/chroot root /nomad)"
echo "template: \$(nomad alloc fs \$alloc say/local/name)"
kill \$agent; wait \$agent; echo "the agent ended: \$?"
kill \$files \$names

# Whom the machine trusts stands where RHEL has it, not where Debian's OpenSSL looks.
nomad tls ca create >/dev/null && nomad tls cert create -server >/dev/null && mkdir -p root/etc/pki/tls/certs
env -i /usr/sbin/chroot root "$place/bin/steppe" agent -dev -data-dir /data -http-port $port -config /agent.hcl >>agent.log 2>&1 & agent=\$!
for _ in \$(seq 300); do nomad node status 2>&1 | grep -q 'in place of https\|HTTPS only' && break; kill -0 \$agent || break; sleep 0.1; done
ask() { env -i NOMAD_ADDR=https://127.0.0.1:$port /usr/sbin/chroot root /nomad server members 2>&1 | head -n 1; }
echo "a stranger's: \$(ask)"
mv root/nomad-agent-ca.pem root/etc/pki/tls/certs/ca-bundle.crt
echo "a known one's: \$(ask)"
kill \$agent; wait \$agent
IN
# Its own processes and its own loopback: it ends with them.
unshare --mount --pid --net --fork bash "$work/inside.sh" >"$work/inside" 2>&1
said() { expect_text "$1" "$2" cat "$work/inside"; }
said "the agent runs a job there" '^[0-9a-f]{8} .* complete '
said "whose task is this very program" '^it said: Steppe v'
said "with a file from a web server, whose name it asked a name server for" '^artifact: word'
said "and a template" '^template: hello'
said "a shell completes the job's id" '^completed: hello$'
said "the agent ends in order" '^the agent ended: 0'
said "an HTTPS server that nobody vouches for is refused" "^a stranger's: .*certificate"
said "and taken once the distribution trusts its authority" "^a known one's: Name +Address"
[ "$failures" = 0 ] || cat "$work/agent.log"

# What ends a program that has another C library in it: modules of name services, and of OpenSSL.
cat >"$work/look.sh" <<IN
cd "$work"
echo 'hosts: mymachines myhostname files dns' >nsswitch.conf; echo '127.0.0.1 agent.example' >hosts
mount --make-rprivate / && mount --bind nsswitch.conf /etc/nsswitch.conf && mount --bind hosts /etc/hosts || exit 1
ip link set lo up
busybox httpd -f -p 127.0.0.1:$((port + 1)) -h www & files=\$!
for _ in \$(seq 50); do busybox wget -q -O /dev/null http://127.0.0.1:$((port + 1))/word && break; sleep 0.1; done
strace -f -e trace=openat -o opened "\$1" node status -address=https://agent.example:$((port + 1))
kill \$files
IN
looks_at() { unshare --mount --pid --net --fork bash "$work/look.sh" "$1" 2>&1; grep -oE '(libnss_|openssl\.cnf)[^"]*' "$work/opened"; }
looks_at "$bin/steppe" >"$work/shared"
expect_text "the shared program asks the host for names" 'libnss_mymachines' cat "$work/shared"
expect_text "and for OpenSSL's configuration" 'openssl.cnf' cat "$work/shared"
looks_at "$portable" >"$work/own"
expect_text "this one speaks TLS, too" 'TLS' cat "$work/own"
expect_text "and asks for neither" '^0$' sh -c "grep -cE 'libnss_|openssl.cnf' '$work/own'"
end_test
