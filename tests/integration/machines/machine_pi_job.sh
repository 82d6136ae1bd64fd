#!/usr/bin/env bash
# (long) The product's card on QEMU's Raspberry Pi 3: the agent joins a cluster and runs a container.
export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=/src/tools/stand_ins:/src/tests/integration/programs
[ -x /src/build/arm64/bin/steppe ] || { echo "SKIPPED: run tools/sdk/arm64 build first"; exit 0; }
. "$(dirname "$0")/../lib/image_guest.sh"
restricted=off
. "$(dirname "$0")/../lib/pi.sh"
. "$here/../lib/product.sh"

# A cluster and a registry on the host. The container is one static program.
http_port=$((api_port + 1)) rpc_port=$((api_port + 2)) registry_port=$((api_port + 4))
clang-19 --target=aarch64-linux-gnu --sysroot="$arm64" -fuse-ld=lld -static -s -o "$work/hello" -x c - <<'C'
#include <stdio.h>
#include <sys/utsname.h>
int main(void) {
  struct utsname name;
  return uname(&name) || printf("hello from %s\n", name.machine) < 0;
}
C
python3 - "$work" <<'PY'
import pathlib, subprocess, sys
from storage import Storage
storage = Storage(pathlib.Path(sys.argv[1], "storage"))
layer = storage.layer(subprocess.check_output(["tar", "-C", sys.argv[1], "-c", "hello"]))
storage.image("library/hello:1", [layer], {"Cmd": ["/hello"]}, architecture="arm64")
PY
printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: "127.0.0.1:%s"}\n' "$work/storage" $registry_port >"$work/registry.yml"
cat >"$work/server.hcl" <<HCL
data_dir  = "$work/server"
bind_addr = "127.0.0.1"
ports { http = $http_port, rpc = $rpc_port, serf = $((api_port + 3)) }
server { enabled = true, bootstrap_expect = 1, heartbeat_grace = "5m" }
HCL
docker-registry serve "$work/registry.yml" >"$work/registry.log" 2>&1 &
servers=($!)
"$bin/steppe" agent -config "$work/server.hcl" >"$work/server.log" 2>&1 &
servers+=($!)
on_exit 'end_guest; kill "${servers[@]}"; rm -rf "$work"'
cluster() { STEPPE_ADDR=http://127.0.0.1:$http_port "$bin/steppe" "$@"; }

cat >"$work/machine.hcl" <<HCL
version = 1
identity { hostname = "raspberry" }
time { servers = ["127.0.0.1"] }
agent {
  bind_addr = "0.0.0.0"
  server { enabled = false }
  client { servers = ["10.0.2.2:$rpc_port"] }
  plugin "docker" {
    config {
      registry "docker.io" {
        mirrors      = ["http://10.0.2.2:$registry_port"]
        mirrors_only = true
      }
    }
  }
}
HCL
new_card product
loader_chooses "U-Boot starts the first side" 2

start_kernel
STEPPE_VM_DEADLINE=1200 is_ready
eventually "it joins the cluster" 'raspberry .* ready' cluster node status || exit
cluster job run -detach -var word=raspberry /src/tests/vm/script.nomad.hcl >/dev/null
eventually "it runs an exec task" '^script raspberry' cluster alloc logs -job script
cluster job run -detach - >/dev/null <<'HCL'
job "hello" {
  type = "batch"
  task "hello" {
    driver = "docker"
    config { image = "hello:1" }
  }
}
HCL
eventually "and a container" '^hello from aarch64' cluster alloc logs -job hello
end_test
