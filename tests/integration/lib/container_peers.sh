# Sourced in place of lib/container.sh: Nomad with dockerd, and podman, in the same namespaces and with the same mirror.
# dockerd and podman are Debian's packages. Nomad is the program at /cache/nomad (conda-forge: nomad).
packages="docker.io docker-cli podman crun netavark containernetworking-plugins iptables" packages_in=peers
. /src/tests/integration/lib/container.sh
nomad=/cache/nomad
peer_data=${peer_data:-$work}
mount --make-rshared /
mount -t overlay overlay -o lowerdir=/cache/stand-ins/peers/usr:/usr /usr
mount -t tmpfs tmpfs /var/lib
mkdir "$work/path"; PATH=$PATH:$work/path
for name in ip{,6}tables{,-save,-restore}; do ln -s /usr/sbin/xtables-nft-multi "$work/path/$name"; done
export DOCKER_HOST=unix://$work/peer.sock CHECKPOINT_DISABLE=1

start_dockerd() {
  cat >"$work/daemon.json" <<JSON
{"data-root": "$peer_data/docker", "exec-root": "/run/docker", "pidfile": "/run/docker.pid", "hosts": ["$DOCKER_HOST"],
 "cgroup-parent": "/${work##*/}", "registry-mirrors": ["http://$mirror"]}
JSON
  dockerd --config-file "$work/daemon.json" >"$work/dockerd.log" 2>&1 &
  dockerd_pid=$!; started+=("$dockerd_pid")
  until_text "dockerd is up" '^Server Version' sh -c "docker info 2>&1 | sed 's/^ //'" || { tail "$work/dockerd.log"; exit 1; }
}
stop_dockerd() {
  kill "$dockerd_pid"; wait "$dockerd_pid"
  find /sys/fs/cgroup -depth -type d -path "*/${work##*/}*" -delete
}

# It takes the place of the agent: the same commands ask it.
start_nomad() {
  cat >"$work/nomad.hcl" <<HCL
disable_update_check = true
data_dir  = "$peer_data/nomad"
bind_addr = "127.0.0.1"
ports { http = $port }
advertise {
  http = "127.0.0.1"
  rpc  = "127.0.0.1"
  serf = "127.0.0.1"
}
server {
  enabled          = true
  bootstrap_expect = 1
}
consul {
  server_auto_join = false
  client_auto_join = false
  auto_advertise   = false
}
client {
  enabled           = true
  network_interface = "up0"
  cpu_total_compute = 100000
  cni_path          = "/usr/lib/cni"
  options           = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault" }
}
plugin "docker" {
  config {
    endpoint    = "$DOCKER_HOST"
    infra_image = "test/pause:1"
    gc { image = false }
  }
}
HCL
  docker run --name pause --network none --entrypoint sleep busybox:1 0 >/dev/null 2>&1
  docker commit --change 'ENTRYPOINT ["sleep", "2147483647"]' --change 'CMD []' pause test/pause:1 >/dev/null
  "$nomad" agent -config "$work/nomad.hcl" >>"$work/agent.log" 2>&1 &
  agent_pid=$!
  until_text "Nomad is up" ' ready' steppe node status || exit 1
}

stop_peers() {
  local name
  for name in $(curl -s "$STEPPE_ADDR/v1/jobs" | jq -r '.[].ID'); do steppe job stop -detach "$name" >/dev/null; done
  until_text "Nomad's containers have ended" '^0$' sh -c 'docker ps -q | wc -l'
  stop_agent
  stop_dockerd
}
