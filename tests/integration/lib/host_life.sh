# Commands and jobs for the scripts of lib/site.sh in which hosts move, leave and are restored.
# shellcheck disable=SC2154 # lib/agent.sh sets work

# cluster_on HOST VERB [ARGUMENT...] runs `steppe cluster` as root there, and as_root any command. Neither has the
# administrator's variables.
as_root() (unset "${!NOMAD_@}"; steppe_on "$@" </dev/null)
cluster_on() { as_root "$1" cluster "$2" -config-dir "$work/$1/config" "${@:3}"; }
voters_are() { [ "$(query operator/raft/configuration '.Servers | map(select(.Voter).Node | sub(".global"; "")) | sort | join(" ")')" = "$*" ]; }
answers() { api "client/stats?node_id=$(node_id "$1")" -f; }

# back_up SERVER writes backup.snap and recovery.key.
back_up() {
  must steppe operator snapshot save backup.snap
  as_root "$1" operator root keyring recovery-key /var/lib/steppe >recovery.key
}

# site_job JOB COUNT [CONFIG] [GROUP] runs a web server on a mapped port. Its page has one line for each start on /data.
site_job() {
  must steppe job run -detach - <<HCL
job "$1" {
  group "g" {
    count = $2
    ${4:-}
    shutdown_delay = "1s"
    update { min_healthy_time = "1s" }
    migrate { min_healthy_time = "1s" }
    network {
      port "http" { to = 80 }
    }
    service {
      name     = "$1"
      port     = "http"
      provider = "nomad"
    }
    task "t" {
      driver = "docker"
      resources { memory = 64 }
      config {
        image = "busybox:1"
        ports = ["http"]
        args  = ["sh", "-c", "mkdir -p /data; echo start >>/data/index.html; sync -f /data; trap exit TERM; httpd -f -h /data & wait"]
        ${3:-}
      }
    }
  }
}
HCL
}
endpoints_of() { query "service/$1" '.[] | "\(.Address):\(.Port)"'; }
page_of() { curl -fsS -m 5 "http://$(endpoints_of "$1" | head -n 1)" | xargs; }
# serves JOB COUNT: so many instances are listed, and each answers at its listed address.
serves() {
  local all one
  all=$(endpoints_of "$1")
  [ "$(wc -w <<<"$all")" = "$2" ] || return
  for one in $all; do curl -fsS -m 2 "http://$one" || return; done
}
