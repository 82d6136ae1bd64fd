#!/usr/bin/env bash
# (long) Containers on a machine: limits hold, and PostgreSQL keeps its data in a host path across a reboot and a power cut.
export PYTHONDONTWRITEBYTECODE=1
storage=$(/src/tools/stand_ins/images.py busybox postgres) || exit 1
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/product.sh"
registry_port=$((api_port + 1))
printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: "127.0.0.1:%s"}\n' "$storage" $registry_port >"$work/registry.yml"
docker-registry serve "$work/registry.yml" >"$work/registry.log" 2>&1 &
registry_pid=$!
on_exit 'end_guest; kill $registry_pid 2>/dev/null; rm -rf "$work"'

default_product
cp --sparse=always "$default.raw" "$work/disk.raw"; truncate -s 4G "$work/disk.raw"; cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/vars"
cat >"$work/machine.hcl" <<HCL
version = 1
agent {
  bind_addr = "0.0.0.0"
  plugin "docker" {
    config {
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
power_on() { machine "$work/disk.raw" -fw_cfg "name=opt/steppe/config,file=$work/machine.hcl"; }
# eventually NAME PATTERN COMMAND...
eventually() {
  local limit=$((SECONDS + 1200))
  while [ $SECONDS -lt $limit ] && [ -d "/proc/$guest_pid" ]; do
    "${@:3}" >"$work/out" 2>&1
    grep -Eq -- "$2" "$work/out" && { ok "$1"; return; }
    events | grep -E '^(Driver|Setup) Failure' && break
    sleep 2
  done
  bad "$1: no \"$2\""; cat "$work/out"; events; tail -c 2000 "$console"; exit
}
events() { steppe operator api /v1/allocations 2>/dev/null | jq -r '.[].TaskStates[]?.Events[] | .Type + ": " + .DisplayMessage' 2>/dev/null; }
running() { steppe operator api "/v1/job/$1/allocations" | jq -r 'map(select(.ClientStatus == "running")) | .[0].ID'; }
sql() { steppe alloc exec -i=false "$(running db)" psql -U postgres -Atc "$1"; }
power_on
eventually "the machine is ready" ' ready' steppe node status

cat >"$work/limits.hcl" <<'HCL'
job "limits" {
  type = "batch"
  group "g" {
    restart { attempts = 0 }
    reschedule { attempts = 0 }
    task "t" {
      driver = "docker"
      config {
        image          = "busybox:1"
        pids_limit     = 9
        cpu_hard_limit = true
        args = ["sh", "-c", <<-SH
          cd /sys/fs/cgroup; echo limits $(cat memory.max pids.max cpu.max)
          timeout 2 sh -c 'while :; do :; done'; grep nr_throttled cpu.stat
          (for n in $(seq 12); do sleep 3 & done; wait) 2>&1
          exec dd if=/dev/zero of=/dev/null bs=100M count=20  # a signal can cut one read short
        SH
        ]
      }
      resources {
        cpu    = 500
        memory = 32
      }
    }
  }
}
HCL
steppe job run -detach "$work/limits.hcl" >/dev/null
eventually "a container that takes too much memory is reported as OOM killed" 'OOM Killed' events
eventually "it reads its own limits" '^limits 33554432 9 [0-9]+ 100000$' steppe alloc logs -job limits
eventually "pids_limit holds" "can't fork" steppe alloc logs -job limits
eventually "cpu_hard_limit holds" '^nr_throttled [1-9]' steppe alloc logs -job limits

cat >"$work/db.hcl" <<'HCL'
job "db" {
  group "g" {
    update {
      healthy_deadline  = "30m"
      progress_deadline = "40m"
    }
    network {
      mode = "bridge"
      port "db" { to = 5432 }
    }
    task "t" {
      driver = "docker"
      config {
        image   = "postgres:17"
        volumes = ["/opt/data/postgres:/var/lib/postgresql/data"]
      }
    }
  }
}
HCL
steppe job run -detach "$work/db.hcl" >/dev/null
eventually "PostgreSQL takes a row" '^INSERT 0 1$' sql "create table notes (text text); insert into notes values ('kept')"
eventually "the pull has told its progress" 'Image pull progress: [0-9.]+ of [0-9.]+ MiB' events
kill "$registry_pid"
steppe machine reboot >/dev/null
seen "the machine starts again" 2 '^steppe: ready'
eventually "the row is there after the reboot, with the registry gone" '^kept$' sql 'select * from notes'
kill -KILL "$guest_pid"; wait "$guest_pid" 2>/dev/null; power_on
eventually "and after a power cut" '^kept$' sql 'select * from notes'
end_test
