# Jobs that keep data, for the scripts of lib/site.sh.

# keeper JOB CONFIG [GROUP] [TASK]: a container that notes its start and end in /data/rows, and takes $stop_time seconds to
# stop. $version changes its task, and $memory and $job_type are as in a job.
keeper() {
  must steppe job run -detach - <<HCL
job "$1" {
  type = "${job_type:-service}"
  group "g" {
    ${3:-}
    task "t" {
      driver       = "docker"
      kill_timeout = "30s"
      env { VERSION = "${version:-1}" }
      resources { memory = ${memory:-64} }
      ${4:-}
      config {
        image = "busybox:1"
        args  = ["sh", "-c", "mkdir -p /data; note() { echo \$1 >>/data/rows; sync -f /data; }; trap 'sleep ${stop_time:-0}; note end; exit' TERM; note start; sleep 9999 & wait"]
        $2
      }
    }
  }
}
HCL
}
# named_volume NAME [TARGET]: prints the block that mounts it.
named_volume() { printf 'mount {\nsource = "%s"\ntarget = "%s"\n}\n' "$1" "${2:-/data}"; }
rows_of() { in_task "$1" 'cat /data/rows' | xargs; }
# is_at_rest JOB: its node has looked at its volumes since its tasks ended.
is_at_rest() { [ "$(query "job/$1/homes" 'any(.Homes[].Copies[0].Data[]; .InUse)')" = false ]; }

# in_browser SCRIPT ARGUMENT...: a script of agent/ui/tests, which prints its own checks.
# shellcheck disable=SC2154 # lib/agent.sh sets bin
in_browser() {
  STEPPE_BIN=$bin STEPPE_ADDR=$NOMAD_ADDR NODE_EXTRA_CA_CERTS=$NOMAD_CACERT node "/src/agent/ui/tests/$1" "${@:2}" || bad "in the browser: $*"
}

close_node() { must steppe node eligibility -disable "$(node_id "$1")"; }
open_node() { must steppe node eligibility -enable "$(node_id "$1")"; }
# replaced JOB ALLOC: another allocation runs.
replaced() { local now; now=$(live "$1" ID); [ -n "$now" ] && [[ $now != *"$2"* ]]; }
# Without data-unprotected, which is pending for all data until its first copy or backup.
conditions_of() { query 'conditions?pending=true' "[.. | objects | select(.JobID == \"$1\" and .Kind != \"data-unprotected\") | \"\(.Kind): \(.Cause) \(.NextStep)\"] | join(\"\n\")"; }

# member GROUP SCRIPT [LINES-OF-THE-GROUP] [LINES-OF-THE-TASK] [CONFIG]: prints a group with a bridge network, whose container
# "t" runs the script. $ports goes into its network block.
member() {
  cat <<HCL
  group "$1" {
    network {
      mode = "bridge"
      ${ports:-}
    }
    ephemeral_disk { size = 110 }
    ${3:-}
    task "t" {
      driver = "docker"
      resources {
        cpu    = 50
        memory = ${memory:-32}
      }
      ${4:-}
      config {
        image = "busybox:1"
        init  = true
        args  = ["sh", "-c", $(jq -n --arg script "$2" '$script')]
        ${5:-}
      }
    }
  }
HCL
}
# meta KEY=VALUE...: prints a meta block whose keys begin with steppe_.
meta() {
  local pair
  echo 'meta {'
  for pair; do printf 'steppe_%s = %s\n' "${pair%%=*}" "$(jq -n --arg value "${pair#*=}" '$value')"; done
  echo '}'
}
# serve TEXT: the script of a web server on port 80.
serve() { echo "echo $1 >/tmp/index.html; exec httpd -f -p 80 -h /tmp"; }
# live_in JOB GROUP FIELD; in_group JOB GROUP SCRIPT. Both heed $NOMAD_NAMESPACE.
live_in() {
  query "job/$1/allocations?namespace=${NOMAD_NAMESPACE:-default}" \
    "map(select(.TaskGroup == \"$2\" and .DesiredStatus == \"run\" and .ClientStatus == \"running\")) | sort_by(.Name) | map(.$3) | join(\" \")"
}
in_group() { steppe alloc exec -i=false -t=false "$(live_in "$1" "$2" ID | cut -d' ' -f1)" sh -c "$3"; }
