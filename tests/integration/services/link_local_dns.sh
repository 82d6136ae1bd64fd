#!/usr/bin/env bash
# A node's DNS server passes queries on to a server that has only a link-local address, as home routers announce it.
. /src/tests/integration/lib/site.sh

ip address add fe80::53/64 dev lan nodad
dnsmasq -d -C /dev/null -R -i lan -A /printer.example/192.0.2.9 2>dns.log &
disown
echo 'nameserver fe80::53%eth0' >resolv.conf

form_cluster s1
cat >job.hcl <<'HCL'
job "asker" {
  group "asker" {
    task "asker" {
      driver = "docker"
      config {
        image   = "busybox"
        command = "sleep"
        args    = ["1000"]
      }
    }
  }
}
HCL
must steppe job run -detach job.hcl
await runs_on asker s1
until_text "a container finds a name of the router's" '192\.0\.2\.9' in_task asker 'nslookup -type=a printer.example'
end_test
