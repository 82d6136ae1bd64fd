#!/usr/bin/env bash
# (long) PostgreSQL on a dynamic host volume of a machine keeps its rows through a task restart, a reboot and a rollout.
export PYTHONDONTWRITEBYTECODE=1
storage=$(/src/tools/stand_ins/images.py postgres) || exit 1
. "$(dirname "$0")/image_guest.sh"
registry_port=$((api_port + 1))
printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: "127.0.0.1:%s"}\n' "$storage" $registry_port >"$work/registry.yml"
docker-registry serve "$work/registry.yml" >"$work/registry.log" 2>&1 &
registry_pid=$!
trap 'end_guest; kill $registry_pid 2>/dev/null; rm -rf "$work"; exit $((failures > 0))' EXIT

# The standard image, compressed in less time.
cp -r /src/image "$work/spec"; printf 'compression {\n  level = 1\n}\n' >>"$work/spec/steppe.hcl"
"$bin/steppe-image" keygen "$work/key" >/dev/null
build() { "$bin/steppe-image" build "$work/spec/steppe.hcl" -var "bin=$bin" -var "version=$1" -sign "$work/key" -o "$work/$1" "${@:2}" >"$work/out" 2>&1 || { bad "image $1 is built"; cat "$work/out"; exit; }; }
build 0.1.0 -disk 1GiB; build 0.1.1
mv "$work"/0.1.0/*.raw "$work/disk.raw"; truncate -s 4G "$work/disk.raw"; truncate -s 64M "$work/further.raw"; cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/vars"
cat >"$work/machine.hcl" <<HCL
version = 1
agent {
  bind_addr = "0.0.0.0"
  client {
    mount "further" {
      serial = "second"
      label  = "pv"
      format = true
    }
  }
  plugin "docker" {
    config {
      image_pull_timeout = "20m"
      registry "docker.io" {
        mirrors      = ["http://10.0.2.2:$registry_port"]
        mirrors_only = true
      }
    }
  }
}
HCL
machine "$work/disk.raw" -fw_cfg "name=opt/steppe/config,file=$work/machine.hcl" \
  -drive "if=none,id=further,format=raw,file=$work/further.raw" -device virtio-blk-pci,drive=further,serial=second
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
once() { "${@:3}" >"$work/out" 2>&1; grep -Eq -- "$2" "$work/out" && ok "$1" || { bad "$1: no \"$2\""; cat "$work/out"; }; }
events() { steppe operator api /v1/allocations 2>/dev/null | jq -r '.[].TaskStates[]?.Events[] | .Type + ": " + .DisplayMessage' 2>/dev/null; }
running() { steppe operator api /v1/job/db/allocations | jq -r 'map(select(.ClientStatus == "running")) | .[0].ID'; }
sql() { steppe alloc exec -i=false "$(running)" psql -U postgres -Atc "$1"; }
create() { printf 'type = "host"\nname = "db"\ncapacity_min = "%s"\n' "$1" | steppe volume create "${@:2}" -; }
eventually "the machine is ready" ' ready' steppe node status
eventually "it has formatted and mounted the disk with the serial" '/data/volumes/mounts/further' steppe machine mounts
once "a volume is made on the data partition" 'ready on node .* at /data/volumes/' create 128MiB

cat >"$work/db.hcl" <<'HCL'
job "db" {
  group "g" {
    update {
      healthy_deadline  = "30m"
      progress_deadline = "40m"
    }
    volume "db" {
      type   = "host"
      source = "db"
      sticky = true
    }
    task "t" {
      driver = "docker"
      user   = "postgres"
      config { image = "postgres:17" }
      volume_mount {
        volume      = "db"
        destination = "/var/lib/postgresql/data"
      }
    }
  }
}
HCL
steppe job run -detach "$work/db.hcl" >/dev/null
eventually "PostgreSQL, which is never root, takes a row" '^INSERT 0 1$' sql "create table notes (text text); insert into notes values ('kept')"
once "the volume grows while it is in use" 'is ready' create 256MiB -id db
once "and the task sees that" ' 2[0-9][0-9]M ' steppe alloc exec -i=false "$(running)" df -h /var/lib/postgresql/data
steppe alloc restart "$(running)" >/dev/null
eventually "the task restarts" '^2$' sh -c "STEPPE_ADDR=http://127.0.0.1:$api_port '$bin/steppe' alloc status '$(running)' | grep -cE ' Started +Task started'"
eventually "the row is there after that" '^kept$' sql 'select * from notes'
steppe machine reboot >/dev/null
seen "the machine starts again" 2 '^steppe: ready'
eventually "the row is there after the reboot" '^kept$' sql 'select * from notes'
once "the next image is published" 'is on 1 of 1' steppe image publish "$work/0.1.1/steppe-0.1.1-amd64.efi"
once "its rollout begins" 'has begun' steppe rollout start -detach -soak 1s -healthy-deadline 20m 0.1.1
eventually "and completes" '^Status += complete' steppe rollout status
once "the machine runs the new image" '0\.1\.1' steppe machine info
eventually "the row is there after the rollout" '^kept$' sql 'select * from notes'
once "machine wipe lists the volumes and asks" 'erases these.* db \(.*leaves these.* further \(.*Cancelling' sh -c "echo n | STEPPE_ADDR=http://127.0.0.1:$api_port '$bin/steppe' machine wipe 2>&1 | tr '\n' ' '"
