# Starts a site with the machine m1 in the pool `web`, and with network boot. Its images have the extension `shares`.
# shellcheck disable=SC2154 # the libraries set the variables
. /src/tests/integration/lib/site_images.sh
site_image shares-first -var version=0.1.0 -var shares=true -disk 1GiB
site_image shares-next -var version=0.1.1 -var shares=true
. /src/tests/integration/lib/site_machines.sh
export STEPPE_VM_DEADLINE=${STEPPE_VM_DEADLINE:-1800}
# shellcheck disable=SC2034 # lib/site.sh reads it
server_settings='heartbeat_grace = "45s"'

profile() { steppe machine profile "$@"; }
boots_of() { console "$1" | grep -ac 'BdsDxe: starting Boot'; }
swappiness_of() { steppe machine debug -node "$(node_id "$1")" cat /proc/sys/vm/swappiness </dev/null; }

# start_flashed MACHINE: starts one whose disk has the image and a steppe.hcl, as a flashed card does.
start_flashed() {
  add_flashed "$1" shares-first
  cat >steppe.hcl <<HCL
version = 1
identity {
  hostname  = "$1"
  node_pool = "web"
}
join { token = "$(join_token client)" }
extensions { use = [] }
kernel { sysctl = { "vm.dirty_ratio" = 33 } }
HCL
  must mcopy -i "$1/disk@@1M" steppe.hcl ::
  start_machine "$1"
}

mirror_setting() {
  cat <<HCL
agent {
  plugin "docker" {
    config {
      registry "docker.io" {
        mirrors      = ["http://$gateway:5000"]
        mirrors_only = true
      }
    }
  }
}
HCL
}

# write_profile HEADER SWAPPINESS: writes web.hcl.
write_profile() {
  cat >web.hcl <<HCL
profile "web" {
  $1
  select { node_pool = ["web"] }
  rollout {
    soak  = "1s"
    trial = "${trial:-9m}"
  }
}
kernel { sysctl = { "vm.swappiness" = $2, "vm.dirty_ratio" = 11 } }
extensions { use = ["shares"] }
file "/etc/steppe/secret" { content = "open-sesame" }
$(mirror_setting)
HCL
}

# pull_on_all NAME: starts a job that pulls from Docker Hub, which only the profile's mirror can serve.
pull_on_all() {
  cat >pull.hcl <<HCL
job "$1" {
  type      = "sysbatch"
  node_pool = "web"
  group "pull" {
    task "pull" {
      driver = "docker"
      config {
        image   = "busybox"
        command = "true"
      }
      resources {
        cpu    = 50
        memory = 32
      }
    }
  }
}
HCL
  must steppe job run -detach pull.hcl
}
node_events() { query "node/$(node_id "$1")" '.Events[].Message'; }
completed_on() { query "job/$1/allocations" 'map(select(.ClientStatus == "complete").NodeName) | unique | join(" ")'; }

form_cluster s1
start_flashed m1
reaches "m1 reports to the servers" ' m1 +ready' steppe rollout machines
must steppe image publish "$site_images/shares-first/steppe-0.1.0-amd64.efi"
must steppe image publish "$site_images/shares-next/steppe-0.1.1-amd64.efi"
must steppe netboot enable -network 10.96.0.0/24 -node-pool web 0.1.0
printf 'profile "rack" {\n  select { node_pool = ["web"] }\n  install {}\n}\n' >rack.hcl
must profile apply rack.hcl
