#!/usr/bin/env bash
# (long) A machine's owner cannot lock it out. Its name, network and time come from outside, and it installs itself with a boot entry.
# shellcheck disable=SC2016 # scripts for the guest
here=$(dirname "$0")
. "$here/../lib/image_guest.sh"
. "$here/../lib/product.sh"
. "$here/../lib/host.sh"
default_product

# document FILE [BLOCKS [OF-THE-AGENT]]
document() { printf 'version = 1\ntime { servers = ["127.0.0.1"] }\n%s\nagent {\nbind_addr = "0.0.0.0"\n%s\n}\n' "${2:-}" "${3:-}" >"$work/$1"; }
configuration() { timeout 5 "$bin/steppe" machine info -address "http://127.0.0.1:$api_port" -json | jq -r '"state: " + .Configuration'; }
debug='machine_debug = true'
document first '' "$debug"
new_disk "$work/disk" "$work/first"
truncate -s 4G "$work/inner"
mkfs.fat -C -n CIDATA "$work/cidata" 1024 >/dev/null
echo '#cloud-config' | mcopy -i "$work/cidata" - ::/user-data
mcopy -i "$work/cidata" /src/tests/fuzz/corpus/fuzz_network_config/proxmox ::/network-config
dhcp=,hostname=reserved-7 pc 512 "${uefi[@]}" -rtc base=2001-01-01 -drive "if=virtio,format=raw,file=$work/disk" \
  -drive "if=virtio,format=raw,file=$work/inner" -drive "if=virtio,format=raw,file=$work/cidata"
comes_up "the machine starts"
shows "its network is that of network-config" '^search example.org$' 'cat /etc/resolv.conf'
answers "an operator sets its clock" "$(date -u +%Y-%m-%d)" time -set now

# ---- The network
bridged='network {
  names = { lan = "52:54:00:12:34:56" }
  hosts = { nas = "10.0.2.9" }
  bridge "br0" { members = ["lan"] }
}'
document good "$bridged" "$debug"
answers "a bridge over a renamed card is applied" 'on trial' config apply -deadline 1m "$work/good"
eventually "and passes its trial" '^state: $' configuration
shows "the bridge has the address" '10.0.2.15.* br0' 'ip address; ls /sys/class/net/br0/brif/lan'
shows "/etc/hosts has the line" '^10.0.2.9 nas$' 'cat /etc/hosts'

document cut 'security { version = 1 }
network {
  link "wrong" {
    mac       = "52:54:00:12:34:56"
    dhcp      = false
    addresses = ["192.0.2.5/24"]
    gateway   = "192.0.2.1"
  }
}' "$debug"
answers "a network that cuts the machine off is applied" 'on trial' config apply "$work/cut" -deadline 30s
seen "it takes effect" 1 'machine: lan 192.0.2.5'
eventually "and reverts by itself" 'reverted: the machine had no DHCP lease' configuration
answers "to the previous document" 'bridge "br0"' config get
answers "but for its security version" 'security \{ version = 1' config get
[ "$(said '^steppe: ready$')" = 1 ] && ok "without a reboot" || bad "without a reboot"

# ---- The agent
document missing "$bridged" 'tls {
  http      = true
  cert_file = "/etc/steppe/none.pem"
  key_file  = "/etc/steppe/none.pem"
}'
refuses "a certificate that is not there is refused beforehand" 'would have no file' config apply "$work/missing"
document broken "$bridged" 'client { network_interface = "nowhere0" }'
answers "a document that stops the agent is applied" 'on trial from the next start' config apply -deadline 30s "$work/broken"
steppe machine reboot >/dev/null
comes_up "the machine comes back by itself"
eventually "and says why it has reverted" 'reverted: the agent was not ready.*nowhere0' configuration
answers "it has the name of its DHCP reservation" 'Name += reserved-7' info

# ---- Installation, and the time of a cluster
cat >"$work/server.hcl" <<HCL
data_dir  = "$work/server"
bind_addr = "127.0.0.1"
ports { http = $((api_port + 1)), rpc = $((api_port + 2)), serf = $((api_port + 3)) }
server { enabled = true, bootstrap_expect = 1 }
HCL
"$bin/steppe" agent -config "$work/server.hcl" >"$work/server.log" 2>&1 &
# shellcheck disable=SC2034 # on_exit uses it
server=$!
on_exit 'end_guest; kill $server; rm -rf "$work"'
client="server { enabled = false }
client { servers = [\"10.0.2.2:$((api_port + 2))\"] }"
document client '' "$client"
answers "the machine is to be a client" 'reboot' config apply -deadline 0 "$work/client"
eventually "its network is back" '^state: $' configuration
answers "it installs itself, with options after the disk" 'the firmware tries it first' install /dev/vdb -wipe -yes
steppe machine reboot >/dev/null
comes_up "it starts again"
seen "by its boot entry, though the medium is still in" 1 'starting Boot.* "Steppe"'
refuses "without consent there is no shell" 'machine_debug = true' debug -i=false true

power_off "it powers off"
truncate -s 0 "$work/disk"
new_disk "$work/disk" "$work/client"
pc 512 "${uefi[@]}" -rtc base=2001-01-01 -drive "if=virtio,format=raw,file=$work/disk"
comes_up "a client with a dead clock starts"
eventually "and takes its cluster's time" "$(date -u +%Y-%m-%d)" steppe machine time
document lost 'network {
  link "uplink" {
    name = "eth0"
    route "10.0.2.2/32" { gateway = "10.0.2.99" }
  }
}' "$client"
answers "a route that loses the servers is applied" 'on trial' config apply -deadline 30s "$work/lost"
eventually "and reverts, though DHCP works" 'reverted: the machine reached no server' configuration
end_test
