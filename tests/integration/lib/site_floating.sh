# Jobs with floating addresses, for scripts that use lib/site.sh. The hosts also get addresses of fd96::/64.
# shellcheck disable=SC2154 # lib/site.sh sets gateway
. /src/tests/integration/lib/site_jobs.sh
peer=/src/tests/integration/programs/floating_peer.py
# shellcheck disable=SC2034 # lib/site.sh uses it
agent_settings=$'plugin "raw_exec" {\nconfig { enabled = true }\n}'
ip addr add fd96::fe/64 dev lan nodad
# shellcheck disable=SC2034 # likewise
ipv6_prefix=fd96::

# floating_job NAME ADDRESS MODE PORT [LINES-OF-THE-GROUP]: writes NAME.hcl. It answers with its node's name.
floating_job() {
  memory=64 job_file "$1" raw_exec "$(shell "sleep ${start_delay:-0}; exec $peer serve \${node.unique.name} $4")" '' "
    meta { steppe_address = \"$2\" }
    network {
      mode = \"$3\"
      port \"p\" { static = $4 }
    }
    ${5:-}"
}
ask() { "$peer" ask "$@"; }
# has_address HOST ADDRESS
has_address() { [ -n "$(on "$1" ip -o addr show to "$2")" ]; }
