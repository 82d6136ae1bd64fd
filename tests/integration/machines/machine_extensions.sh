#!/usr/bin/env bash
# (long) The GPU extensions are reproducible and travel with their image, by a rollout and to a diskless machine. What an idle client writes.
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/product.sh"
default_product

rpc_port=$((api_port + 2))
cat >"$work/server.hcl" <<HCL
data_dir  = "$work/server"
bind_addr = "127.0.0.1"
ports {
  http = $((api_port + 1))
  rpc  = $rpc_port
  serf = $((api_port + 3))
}
advertise { rpc = "10.0.2.2:$rpc_port" } # this host, as guests see it
server {
  enabled          = true
  bootstrap_expect = 1
  heartbeat_grace  = "2m"
}
HCL
"$bin/steppe" agent -config "$work/server.hcl" >"$work/server.log" 2>&1 &
# shellcheck disable=SC2034 # on_exit uses it
server_pid=$!
on_exit 'end_guest; kill $server_pid; wait $server_pid; rm -rf "$work"'
cluster() { STEPPE_ADDR=http://127.0.0.1:$((api_port + 1)) "$bin/steppe" "$@"; }
cat >"$work/steppe.hcl" <<HCL
version = 1
agent {
  bind_addr = "0.0.0.0"
  server { enabled = false }
  client { servers = ["10.0.2.2:$rpc_port"] }
}
HCL
new_disk "$work/disk" "$work/steppe.hcl"
# amdgpu is loaded for every display controller of AMD's, and does not take this one.
card=(-device "ati-vga,romfile=")
pc 768 -drive "if=none,id=disk,format=raw,file=$work/disk" -device virtio-blk-pci,drive=disk,bootindex=0 "${card[@]}"
comes_up "a client starts"
eventually "and joins" ' ready$' cluster node status

# The kernel zeroes the inode tables of new file systems during their first minutes.
written() { monitor "info blockstats" | sed -n 's/^disk:.* wr_bytes=\([0-9]*\).*/\1/p'; }
idle=${STEPPE_TEST_IDLE_SECONDS:-600}
sleep $((idle / 4)); before=$(written); began=$SECONDS

product gpu /src/image/steppe.hcl -var gpu=all -var version=0.2.0 -netboot
gpu=$images/gpu/steppe-0.2.0-amd64
"$bin/steppe-image" build /src/image/steppe.hcl -var compression=fast -var gpu=all -var version=0.2.0 -sign "$key" -only-extensions -o "$work/again" >"$work/out" 2>&1
diff -r "$gpu.extensions" "$work/again/steppe-0.2.0-amd64.extensions" && ok "two builds of the extensions are the same" || { bad "two builds of the extensions are the same"; cat "$work/out"; }

sleep $((began + idle > SECONDS ? began + idle - SECONDS : 0))
bytes=$(($(written) - before))
[ "${before:-0}" -gt 0 ] && [ "$bytes" -le $((1 << 20)) ] && ok "an idle client writes $bytes bytes in $((SECONDS - began)) s" || bad "an idle client writes $bytes bytes in $((SECONDS - began)) s"

cp "$gpu.efi" "$work/alone.efi"
eventually "an image without its extensions is published with a warning" 'Extension amdgpu is not published' cluster image publish "$work/alone.efi"
eventually "and no machine would take it" 'lacks the extension amdgpu' cluster rollout plan 0.2.0
eventually "with them beside it, they are published" 'Extension amdgpu is published with it' cluster image publish "$gpu.efi"
cluster rollout start -detach 0.2.0 >"$work/out" 2>&1 || { bad "a rollout starts"; cat "$work/out"; exit 1; }
seen "the image and its extensions are staged" 1 '^steppe: rebooting: .*for rollout' || { cluster rollout status; exit 1; }
seen "the rollout brings the image" 1 '^steppe: this image is good$' || { cluster rollout status; exit 1; }
answers "with its extensions" '^amdgpu +[0-9a-f]{12} +mounted' extension list
eventually "amdgpu is loaded" 'amdgpu: Virtual CRAT table create' steppe machine dmesg -n 5000

cluster netboot enable -network 127.0.0.0/8 0.2.0 >"$work/out" 2>&1 || { bad "network boot offers the image"; cat "$work/out"; }
pc 1024 -kernel "$gpu.vmlinuz" -initrd "$gpu.initrd" -append "$(sed -n 's/^kernel [^ ]*\.efi \(.*\) || goto failed$/\1/p' "$gpu.ipxe")" \
  -fw_cfg "name=opt/steppe/config,file=$work/steppe.hcl" "${card[@]}"
comes_up "a machine without a disk starts"
eventually "it gets the extensions from the cluster" '^amdgpu +[0-9a-f]{12} +mounted' steppe machine extension list
answers "but not the driver of a card that it lacks" '^intel-gpu .* unused' extension list
eventually "and loads amdgpu" 'amdgpu: Virtual CRAT table create' steppe machine dmesg -n 5000
end_test
