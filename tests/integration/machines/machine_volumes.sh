#!/usr/bin/env bash
# (long) PostgreSQL on a dynamic host volume of a machine keeps its rows through a task restart, a reboot and a rollout.
# Then an NFS share, the manual's file server through its VPN, and Connect.
export PYTHONDONTWRITEBYTECODE=1
storage=$(/src/tools/stand_ins/images.py postgres nginx wireguard) && /src/tools/stand_ins/debian.py /cache/stand-ins/nfs nfs-ganesha nfs-ganesha-vfs || exit 1
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/product.sh"
registry_port=$((api_port + 1))
printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: "127.0.0.1:%s"}\n' "$storage" $registry_port >"$work/registry.yml"
docker-registry serve "$work/registry.yml" >"$work/registry.log" 2>&1 &
# shellcheck disable=SC2034 # on_exit uses it
registry_pid=$!
on_exit 'end_guest; kill $registry_pid ${nfs_pid:-} 2>/dev/null; rm -rf "$work"'

product first /src/image/steppe.hcl -var drivers=minimal -var shares=true -disk 1GiB
product next /src/image/steppe.hcl -var drivers=minimal -var shares=true -var version=0.1.1
cp --sparse=always "$images"/first/*.raw "$work/disk.raw"; truncate -s 4G "$work/disk.raw"; truncate -s 64M "$work/further.raw"; cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/vars"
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
    mount "share" {
      nfs     = "10.0.2.2:/share"
      options = ["port=$((api_port + 2))"]
    }
  }
  plugin "docker" {
    config {
      image_pull_timeout = "20m"
      allow_caps         = ["all"]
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
starts() { events | grep -c '^Started: '; }
eventually "the task restarts" '^2$' starts
eventually "the row is there after that" '^kept$' sql 'select * from notes'
steppe machine reboot >/dev/null
seen "the machine starts again" 2 '^steppe: ready'
eventually "the row is there after the reboot" '^kept$' sql 'select * from notes'
once "the next image is published" 'is on 1 of 1' steppe image publish "$images/next/steppe-0.1.1-amd64.efi"
once "its rollout begins" 'has begun' steppe rollout start -detach -soak 1s -healthy-deadline 20m 0.1.1
eventually "and completes" '^Status += complete' steppe rollout status
once "the machine runs the new image" '0\.1\.1' steppe machine info
eventually "the row is there after the rollout" '^kept$' sql 'select * from notes'
once "machine wipe lists the volumes and asks" 'erases these.* db \(.*leaves these.* further \(.*Cancelling' sh -c "echo n | STEPPE_ADDR=http://127.0.0.1:$api_port '$bin/steppe' machine wipe 2>&1 | tr '\n' ' '"
steppe job stop -purge -detach db >/dev/null

# on_machine JOB GROUP-KEYS SCRIPT [TASK-KEYS]: an exec task. printed JOB: its output.
on_machine() {
  printf 'job "%s" {\n group "g" {\n %s\n task "t" {\n driver = "exec"\n config {\n command = "/bin/sh"\n args = ["-c", "%s"]\n }\n %s\n }\n }\n}\n' "$1" "$2" "$3" "${4:-}" |
    steppe job run -detach - >"$work/out" 2>&1 || { bad "$1 is accepted"; cat "$work/out"; }
}
printed() { steppe alloc logs -task t -job "$1"; }
on_machine callee 'network { mode = "bridge" }
  service {
    name = "callee"
    port = "9001"
    connect {
      sidecar_service {}
    }
  }' 'echo through Connect >/local/ok; exec busybox httpd -f -p 127.0.0.1:9001 -h /local'
on_machine caller 'network { mode = "bridge" }
  service {
    name = "caller"
    connect {
      sidecar_service {
        proxy {
          upstreams {
            destination_name = "callee"
            local_bind_port  = 9001
          }
        }
      }
    }
  }' 'until wget -qO- http://127.0.0.1:9001/ok; do sleep 3; done; exec sleep 9999'
eventually "two groups talk through Connect" '^through Connect' printed caller
for name in caller callee; do steppe job stop -purge -detach $name >/dev/null; done

printf 'type = "host"\nname = "files"\ncapacity_min = "16MiB"\nparameters { uid = "101" }\n' | steppe volume create - >/dev/null
steppe var put nomad/jobs/files users="ann:$(openssl passwd -apr1 sesame)" >/dev/null
# A key of X25519 is the last 32 bytes of its DER.
for end in server laptop; do openssl genpkey -algorithm X25519 -out "$work/$end.pem"; done
key() { openssl pkey -in "$work/$1.pem" -outform DER "${@:2}" | tail -c 32 | base64; }
steppe var put nomad/jobs/wireguard key="$(key server)" peer="$(key laptop -pubout)" >/dev/null
for name in files wireguard; do once "the manual's job $name is accepted" 'Evaluation ID' steppe job run -detach /src/docs/examples/$name.nomad.hcl; done
steppe job run -detach - >/dev/null <<HCL
job "laptop" {
  group "g" {
    task "t" {
      driver = "docker"
      config {
        image   = "linuxserver/wireguard:latest"
        args    = ["sh", "/local/start"]
        cap_add = ["net_admin"]
      }
      resources { memory = 64 } # The guest has no room for a third task of the default size.
      template {
        destination = "local/start"
        data        = <<-SH
          echo $(key laptop) >/secrets/key
          ip link add wg0 type wireguard
          wg set wg0 private-key /secrets/key peer $(key server -pubout) endpoint 10.0.2.15:51820 allowed-ips 10.0.2.0/24
          ip address add 10.13.13.2/24 dev wg0; ip link set wg0 up
          ip route add 10.0.2.0/24 dev wg0 table 7; ip rule add ipproto tcp table 7
          put='PUT /note HTTP/1.0\r\nAuthorization: Basic $(printf ann:sesame | base64)\r\nContent-Length: 8\r\n\r\nby VPN.\n'
          until busybox wget -T 9 -qO- http://ann:sesame@10.0.2.15:8088/note; do (printf "\$put"; sleep 3) | busybox nc -w 9 10.0.2.15 8088; done
          busybox wget -qO- http://10.0.2.15:8088/note 2>&1
          exec sleep 9999
        SH
      }
    }
  }
}
HCL
running_jobs() { steppe operator api /v1/allocations | jq -r 'map(select(.ClientStatus == "running").JobID) | sort | join(" ")'; }
eventually "all three jobs run" '^files laptop wireguard$' running_jobs
eventually "a peer of the VPN stores a file on the file server and reads it" '^by VPN\.' printed laptop
eventually "which needs the password" '401' printed laptop
for name in laptop wireguard files; do steppe job stop -purge -detach $name >/dev/null; done

on_machine sharer 'volume "share" {
    type   = "host"
    source = "share"
  }' 'cat /share/note; exec sleep 9999' 'volume_mount {
    volume      = "share"
    destination = "/share"
  }'
eventually "a job waits for a share that is away" 'host volume' steppe job status sharer
nfs=/cache/stand-ins/nfs share=$bin/../nfs-share-$RANDOM
mkdir "$share"; echo by NFS >"$share/note"
cat >"$work/ganesha.conf" <<CONF
NFS_CORE_PARAM { Bind_addr = 127.0.0.1; NFS_Port = $((api_port + 2)); Protocols = 4; Enable_NLM = false; Enable_RQUOTA = false;
  allow_set_io_flusher_fail = true; Plugins_Dir = $nfs/usr/lib/x86_64-linux-gnu/ganesha; }
NFSV4 { Graceless = true; RecoveryRoot = $work; Only_Numeric_Owners = true; UseGetpwnam = true; }
EXPORT { Export_Id = 1; Path = $(realpath "$share"); Pseudo = /share; Access_Type = RO; Squash = None; SecType = sys; FSAL { Name = VFS; } }
CONF
LD_LIBRARY_PATH=$nfs/usr/lib/x86_64-linux-gnu:$nfs/usr/lib/x86_64-linux-gnu/libnfsidmap:$nfs/usr/lib/ganesha "$nfs/usr/bin/ganesha.nfsd" -F -f "$work/ganesha.conf" -L "$work/ganesha.log" -p "$work/ganesha.pid" &
# shellcheck disable=SC2034 # on_exit uses it
nfs_pid=$!
eventually "and runs once the NFS server is there" '^by NFS' printed sharer
rm -r "$share"
end_test
