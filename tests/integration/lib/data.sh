# Sourced in place of lib/site_plain.sh by the tests of logs and backups: ACLs, and their jobs and volumes.
# shellcheck disable=SC2034,SC2154 # variables are shared with the libraries
. /src/tests/integration/lib/site_plain.sh
with_acls=yes

# token_with RULES: prints a token whose policy they are.
token_with() {
  local name=p$RANDOM
  steppe acl policy apply $name - <<<"$1" >/dev/null && steppe acl token create -policy $name -json | jq -r .SecretID
}
as() { NOMAD_TOKEN=$1 steppe "${@:2}"; }

# batch_job ID HOST SCRIPT [TASK]: runs once on that client.
batch_job() {
  printf '%s\n' "$3" >"$1.sh"
  steppe job run -detach - >"$1.out" 2>&1 <<HCL || { bad "$1 is accepted"; cat "$1.out"; }
job "$1" {
  type = "batch"
  $(pinned_to "$2")
  group "g" {
    restart { attempts = 0 }
    reschedule { attempts = 0 }
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["$work/$1.sh"]
      }
      ${4:-}
    }
  }
}
HCL
}
job_states() { query "job/$1/allocations" 'map(.ClientStatus) | unique | join(" ")'; }
running_on() { query "job/$1/allocations" 'map(select(.ClientStatus == "running") | .NodeName) | join(" ")'; }

# create_volume NAME HOST [MORE]
create_volume() { printf 'type = "host"\nname = "%s"\nnode_id = "%s"\n%s\n' "$1" "$(node_id "$2")" "${3:-}" | steppe volume create -; }
volume_id() { query "volumes?type=host&node_id=$(node_id "$2")" ".[] | select(.Name == \"$1\") | .ID"; }
volume_path() { query "volume/host/$(volume_id "$@")" .HostPath; }
volume_states() { query 'volumes?type=host' "map(select(.Name == \"$1\") | .State) | sort | join(\" \")"; }
