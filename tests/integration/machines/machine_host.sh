#!/usr/bin/env bash
# (long) One machine runs what a host runs: VPNs, an exporter, a serial adapter, scripts, git, volumes and disks, all over HTTPS.
# shellcheck disable=SC2016 # scripts for the guest
export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=/src/tools/stand_ins
here=$(dirname "$0")
storage=$("$here/../programs/machine_images.py") || exit 1
formatters=/cache/stand-ins/formatters
/src/tools/stand_ins/debian.py $formatters xfsprogs btrfs-progs || exit 1
. "$here/../lib/image_guest.sh"
. "$here/../lib/product.sh"
. "$here/../lib/host.sh"
product host /src/image/steppe.hcl -var tools=true -disk 1GiB

registry_port=$((api_port + 1)) git_port=$((api_port + 2))
printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: "127.0.0.1:%s"}\n' "$storage" $registry_port >"$work/registry.yml"
docker-registry serve "$work/registry.yml" >"$work/registry.log" 2>&1 &
servers=($!)
(
  mkdir -p "$work/www/repo" && cd "$work/www/repo" && git init -q && echo "from git" >note && git add note &&
    git -c user.name=test -c user.email=test@example.org commit -qm note && git update-server-info
)
python3 -m http.server -b 127.0.0.1 -d "$work/www" $git_port >/dev/null 2>&1 &
servers+=($!)
on_exit 'end_guest; kill "${servers[@]}"; rm -rf "$work"'

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=machine -addext subjectAltName=IP:127.0.0.1 \
  -keyout "$work/key.pem" -out "$work/cert.pem" 2>/dev/null
steppe() { NOMAD_CACERT=$work/cert.pem STEPPE_ADDR=https://127.0.0.1:$api_port "$bin/steppe" "$@"; }
cat >"$work/machine.hcl" <<HCL
version = 1
time { servers = ["127.0.0.1"] }
kernel {
  sysctl = { "vm.overcommit_memory" = 1 }
  module "dummy" { parameters = { numdummies = 2 } }
}
$(for name in key cert; do printf 'file "/etc/steppe/%s.pem" {\n  content = <<PEM\n%s\nPEM\n}\n' $name "$(cat "$work/$name.pem")"; done)
agent {
  bind_addr     = "0.0.0.0"
  machine_debug = true
  tls {
    http      = true
    cert_file = "/etc/steppe/cert.pem"
    key_file  = "/etc/steppe/key.pem"
  }
  client {
    host_volume "data" { path = "/srv/data" }
    host_volume "films" { path = "/media/films" }
$(for name in media photos; do printf 'mount "%s" {\nlabel = "%s"\npath = "/%s"\noptions = ["defaults", "nofail"]\n}\n' $name $name $name; done)
  }
  plugin "raw_exec" {
    config { enabled = true }
  }
  plugin "docker" {
    config {
      allow_caps         = ["all"]
      allow_privileged   = true
      image_pull_timeout = "20m"
      volumes { enabled = true }
      registry "docker.io" {
        mirrors      = ["http://10.0.2.2:$registry_port"]
        mirrors_only = true
      }
    }
  }
}
HCL
answers "the configuration is valid" valid validate "$work/machine.hcl" || exit
default=$images/host/steppe-0.1.0-amd64 new_disk "$work/disk" "$work/machine.hcl"
truncate -s 3200M "$work/disk"
truncate -s 320M "$work"/{media,photos}
LD_LIBRARY_PATH=$formatters/usr/lib/x86_64-linux-gnu PATH=$formatters/usr/sbin:$PATH sh -c "mkfs.xfs -q -L media $work/media; mkfs.btrfs -q -L photos $work/photos"
pc 1536 "${uefi[@]}" -drive "if=none,id=disk,format=raw,discard=unmap,file=$work/disk" -device virtio-blk-pci,drive=disk,bootindex=0 \
  -drive "if=none,id=media,format=raw,file=$work/media" -device ide-hd,drive=media,serial=SATA-7 \
  -drive "if=none,id=photos,format=raw,file=$work/photos" -device qemu-xhci -chardev "file,id=adapter,path=$work/adapter"
comes_up "the machine starts with the manual's host_volume"
eventually "its API answers by HTTPS, from files in steppe.hcl" ' ready' steppe node status || exit

# ---- The host
shows "a sysctl is set, beside the defaults" '^1 1048576$' 'echo $(cat /proc/sys/vm/overcommit_memory /proc/sys/vm/max_map_count)'
shows "a module has its parameter" dummy1 'ls /sys/class/net'
shows "the host itself has no shell" '^none$' 'ls /proc/1/root/usr/bin/*sh || echo none'
answers "the shell is logged" 'machine debug begins.*sys/class/net' logs
answers "a SATA disk shows its serial number" SATA-7 disks
eventually "memory is reserved" '"MemoryMB": 15.' steppe node status -self -json
monitor 'device_add usb-serial,id=stick,chardev=adapter,always-plugged=on,serial=Z1' >/dev/null
monitor 'device_add usb-storage,drive=photos' >/dev/null
adapter=/dev/serial/by-id/usb-QEMU_QEMU_USB_SERIAL_Z1-if00-port0
shows "an adapter that is plugged in gets its name, group and mode" '^660 dialout$' "ls /dev/serial/*; stat -Lc '%a %G' $adapter"
for disk in media photos; do
  shows "the disk $disk has its links" '^same$' "cd /dev/disk; ls *; [ by-label/$disk -ef by-uuid/$(blkid -o value -s UUID "$work/$disk") ] && echo same"
done
eventually "an xfs disk is mounted" '/data/host/media .* xfs' steppe machine mounts
eventually "and one with btrfs that came later" '/data/host/photos .* btrfs' steppe machine mounts

# ---- Programs
submit script raw_exec "$(by /bin/bash 'set -e; words=(raw exec); modprobe wireguard; echo "from bash" >/srv/data/note
  python3 -c "import json, ssl; print(json.dumps(dict(a=ssl.create_default_context().cert_store_stats()[\"x509_ca\"] > 99)))" | jq -c .
  cat <(echo "$words $(curl -sk https://localhost:4646/v1/regions)"); sleep 3600')"
prints "a raw_exec bash script runs, with curl" script '^raw \["global"\]'
prints "and Python, which has the authorities" script '"a":true'
eventually "alloc exec finds the same programs" '^git version' steppe alloc exec -i=false -job script git --version
volume() { printf 'volume "%s" {\ntype = "host"\nsource = "%s"\n}\n' "$1" "$1"; }
at() { printf 'volume_mount {\nvolume = "%s"\ndestination = "/%s"\n}\n' "$1" "$1"; }
submit git exec "$(by bash 'cat /local/repo/note /data/note /etc/hosts; stat -fc %T /films; TZ=Europe/Berlin date +%Z; curl -sk https://localhost:4646/v1/regions')" \
  "artifact {
     source      = \"git::http://10.0.2.2:$git_port/repo/.git\"
     destination = \"local/repo\"
   }
   $(at data; at films)" "$(volume data; volume films)"
prints "a git artifact is fetched" git '^from git$'
prints "the host_volume has what raw_exec wrote" git '^from bash$'
prints "a host_volume can lie on a mounted disk" git '^xfs$'
prints "an exec task has time zones" git '^CES?T$'
prints "and resolves localhost" git '"global"'

# ---- Containers
submit serial docker "$(within busybox:1 'echo "hello from $(id -u)" >/dev/ttyUSB0; cat /d/note /etc/machine-id; grep -c BEGIN /etc/ssl/certs/ca-certificates.crt')
  group_add = [\"20\"]
  devices   = [{ host_path = \"$adapter\", container_path = \"/dev/ttyUSB0\" }]
  volumes   = [\"/srv/data:/d\", \"/etc/ssl/certs:/etc/ssl/certs\", \"/etc/machine-id:/etc/machine-id\"]" 'user = "1000"'
prints "a bind has the machine's authorities" serial '^1[0-9][0-9]$'
prints "its id" serial '^[0-9a-f]{32}$'
prints "and the host_volume's directory" serial '^from bash$'
STEPPE_VM_DEADLINE=20 eventually "a task that is not root writes to the serial adapter" 'hello from 1000' cat "$work/adapter"
monitor 'device_del stick' >/dev/null
shows "its name goes when it is pulled out" '^0$' 'ls /dev/serial/by-id | wc -l'

# vpn NAME SCRIPT [CONFIG]
vpn() {
  submit "$1" docker "$(within vpn:1 "set -ef; cd /keys; umask 077; $2")
    cap_add = [\"net_admin\", \"net_raw\"]
    volumes = [\"/opt/keys:/keys\"]
    ${3:-}"
}
tun='devices = [{ host_path = "/dev/net/tun" }]'
openvpn='openvpn --dev tun --secret static --cipher AES-256-CBC --daemon --log /dev/stderr'
vpn gateway 'openvpn --genkey secret static; for end in a b; do wg genkey | tee $end | wg pubkey >$end.pub; done
  printf "%s\n" [Interface] Address=10.7.0.1/24 ListenPort=51820 "PrivateKey=$(cat a)" \
    "PostUp=iptables -A FORWARD -i wg0 -j ACCEPT; iptables-legacy -t nat -A POSTROUTING -o eth0 -j MASQUERADE" \
    [Peer] "PublicKey=$(cat b.pub)" AllowedIPs=10.7.0.2 >/tmp/wg0.conf
  wg-quick up /tmp/wg0.conf; '"$openvpn"' --ifconfig 10.8.0.1 10.8.0.2
  iptables -A INPUT -p tcp --dport 9 -j REJECT
  iptables -t nat -A PREROUTING -p tcp -j REDIRECT --to-port 80
  iptables -t mangle -A FORWARD -p tcp --tcp-flags SYN,RST SYN -j TCPMSS --clamp-mss-to-pmtu
  iptables -A OUTPUT -m owner --uid-owner 1 -j ACCEPT
  busybox hostname -i >address; echo listening; sleep 3600' "$tun"
prints "a container serves OpenVPN and WireGuard, with rules of both iptables" gateway '^listening$'
vpn openvpn "$openvpn"' --ifconfig 10.8.0.2 10.8.0.1 --remote $(cat address)
  until ip link show tun0 up | grep -q tun0 && busybox ping -I tun0 -c1 -W2 10.8.0.1; do sleep 1; done' "$tun"
prints "OpenVPN carries packets between two containers" openvpn 'bytes from 10.8.0.1'
# wg-quick writes a sysctl for a default route, which takes privileges under Docker too.
vpn wireguard 'printf "%s\n" [Interface] Address=10.7.0.2/24 "PrivateKey=$(cat b)" \
    [Peer] "PublicKey=$(cat a.pub)" AllowedIPs=0.0.0.0/0 "Endpoint=$(cat address):51820" >/tmp/wg0.conf
  wg-quick up /tmp/wg0.conf; iptables-save; busybox ping -c3 10.7.0.1' 'privileged = true'
prints "so does wg-quick, as the default route" wireguard 'bytes from 10.7.0.1'
prints "with its own rules" wireguard 'CONNMARK --restore-mark'

submit exporter docker 'image = "prom/node-exporter:1"
  args         = ["--path.rootfs=/host"]
  network_mode = "host"
  pid_mode     = "host"
  volumes      = ["/:/host:ro,rslave"]'
prints "node_exporter starts with / bound" exporter 'Listening on'
shows "and measures the data disk" 'mountpoint="/data"} [1-9]' 'curl -s localhost:9100/metrics | grep ^node_filesystem_size'
eventually "the view has neither state nor allocations" '^host no state$' \
  steppe alloc exec -i=false -job exporter sh -c 'echo $(ls /host/data) $([ -e /host/state ] || echo no state)'

# ---- The agent ends in the middle
on_host 'kill -KILL $(pgrep -f "^/usr/bin/steppe agent")' >/dev/null 2>&1
eventually "the next agent runs commands in the raw_exec task" '^git version' steppe alloc exec -i=false -job script git --version

submit neighbour docker "$(within busybox:1 'echo writing; while head -c 4096 /dev/zero >>/local/log; do sleep 0.2; done')"
prints "a neighbour writes all the time" neighbour '^writing$'
submit greedy docker "$(within busybox:1 'dd if=/dev/zero of=/debug.log bs=1M; sleep 3600')"
eventually "a container that fills its layer is named" 'largest users are allocation .* of job greedy' steppe machine logs -n 40
eventually "and failed" '^failed$' events greedy
eventually "its space comes back" 'disk has room again' steppe machine logs -n 40
for job in neighbour gateway exporter script; do
  [ "$(events $job | grep -cE '^(running$|Started|Terminated)')" = 2 ] && events $job | grep -q '^running$' && ok "$job is unharmed" || { bad "$job is unharmed"; output $job; }
done
[ "$(said 'steppe: machine: .*veth')" = 0 ] && ok "the console says nothing of containers' links" || bad "the console says nothing of containers' links"

answers "the document is applied" 'nothing changes' config apply "$work/machine.hcl"
steppe machine config get >"$work/shown.hcl"
grep -q hidden "$work/shown.hcl" && ! grep -q 'PRIVATE KEY' "$work/shown.hcl" && ok "its secrets are not shown" || bad "its secrets are not shown"
answers "what is shown can be applied" 'nothing changes' config apply "$work/shown.hcl"
eventually "free blocks are trimmed" 'free blocks were trimmed: mib=[1-9]' steppe machine logs -n 1000
power_off "it powers off"
end_test
