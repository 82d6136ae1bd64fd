# Images, programs and jobs for the scripts of lib/site.sh that put content into the cluster.
# shellcheck disable=SC2154 # lib/agent.sh sets work
make_image() { must /src/tests/integration/programs/content_image.py "$@"; }

# make_program FILE VERSION [MEGABYTES]: a script that prints its version, with so many random bytes behind its end.
make_program() {
  printf '#!/bin/sh\necho version %s\ntrap exit INT TERM\nsleep 9999 &\nwait\nexit\n' "$2" >"$1"
  head -c "${3:-0}000000" /dev/urandom >>"$1"
  chmod +x "$1"
}

# content_job NAME DRIVER CONFIG [LINES-OF-THE-TASK] [LINES-OF-THE-GROUP]: writes NAME.hcl.
content_job() {
  cat >"$1.hcl" <<HCL
job "$1" {
  group "g" {
    update {
      min_healthy_time  = "0s"
      healthy_deadline  = "80s"
      progress_deadline = "90s"
    }
    migrate { min_healthy_time = "0s" }
    restart { delay = "1s" }
    ${5:-}
    task "t" {
      driver = "$2"
      config {
        $3
      }
      resources { memory = 64 }
      ${4:-}
    }
  }
}
HCL
}
image_job() { content_job "$1" docker "image = \"$2\"" "${@:3}"; }
program_job() { content_job "$1" exec 'command = "app"' "artifact { source = \"${2:-./app}\" }" "${3:-}"; }

# versions_of JOB: what its running allocations have printed, each once.
versions_of() { for id in $(live "$1" ID); do steppe alloc logs "$id"; done | sort -u | xargs; }
prints() { [ "$(versions_of "$1")" = "$2" ]; }

# fill_disk HOST: leaves 600 MiB, which is less than the store's reserve. Removing /srv/ballast undoes it.
fill_disk() { must on "$1" sh -c 'fallocate -l $(($(df --output=avail -m /srv | tail -n 1) - 600))M /srv/ballast'; }
files_on() { on "$1" sh -c 'ls /var/lib/steppe/content/files 2>/dev/null; true'; }
uploads_on() { on "$1" sh -c 'ls /var/lib/steppe/content/uploads 2>/dev/null; true'; }
has_files_of() { [ "$(files_on "$1")" = "$(files_on "$2")" ]; }
leader_name() { query operator/raft/configuration '.Servers[] | select(.Leader).Node | sub(".global"; "")'; }
