# Sourced after lib/product.sh: jobs and shell commands on a running machine.
# shellcheck disable=SC2154 # variables are shared with image_guest.sh

# submit NAME DRIVER CONFIG [TASK [GROUP]]: a job of one task, which runs once.
submit() {
  cat >"$work/$1.hcl" <<HCL
job "$1" {
  type = "batch"
  group "g" {
    restart { attempts = 0 }
    reschedule { attempts = 0 }
    ephemeral_disk { size = 20 }
    ${5:-}
    task "t" {
      driver = "$2"
      config {
        $3
      }
      logs { max_files = 1 }
      resources {
        cpu    = 20
        memory = ${memory:-96}
      }
      ${4:-}
    }
  }
}
HCL
  steppe job run -detach "$work/$1.hcl" >"$work/out" 2>&1 || { bad "the job $1 is accepted"; cat "$work/out"; }
}
# by SHELL SCRIPT: the lines of a config that run it.
by() { printf 'command = "%s"\nargs = ["-c", %s]\n' "$1" "$(jq -n --arg text "$2" '$text')"; }
within() { printf 'image = "%s"\n' "$1"; by sh "$2"; }
events() { steppe operator api "/v1/job/$1/allocations" | jq -r '.[] | .ClientStatus, (.TaskStates[]?.Events[] | .Type + ": " + .DisplayMessage)'; }
output() { events "$1"; steppe alloc logs -job "$1"; steppe alloc logs -stderr -job "$1"; }
# prints NAME JOB PATTERN: fails as soon as the job has ended without it.
prints() {
  eventually "$1" "$3|^(complete|failed)\$" output "$2" >"$work/waited" || { cat "$work/waited"; return; }
  if grep -Eq -- "$3" "$work/out"; then ok "$1"; else bad "$1: no \"$3\""; cat "$work/out"; fi
}
on_host() { steppe machine debug -i=false sh -c "$1"; }
# shows NAME PATTERN SCRIPT
shows() { STEPPE_VM_DEADLINE=60 eventually "$1" "$2" on_host "$3"; }
