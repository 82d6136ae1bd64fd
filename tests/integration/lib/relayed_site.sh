# Sources lib/site.sh, and adds an ingress and programs/streaming_site.py as a job.
# shellcheck disable=SC2154,SC2034 # lib/site.sh sets and reads the variables
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy || exit 1
. /src/tests/integration/lib/site.sh
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/site_nat.sh
. /src/tests/integration/lib/content.sh
agent_settings=$'plugin "raw_exec" {\nconfig { enabled = true }\n}'
streaming_site=/src/tests/integration/programs/streaming_site.py

# start_ingress HOST: sets $front to its address.
start_ingress() {
  use_stand_in_docker
  must steppe namespace apply steppe
  push_caddy
  must steppe ingress enable -node "$1" -image steppe.internal/caddy:1 -acme-directory "https://$gateway:14000/dir"
  front=${address[$1]}
}

# run_site NAME HOST: serves NAME.internal.
run_site() {
  submit "$1" raw_exec "$(shell "exec $streaming_site serve \$NOMAD_PORT_http")" '' "$(pinned_to "$2")
    network {
      port \"http\" {}
    }
    service {
      name = \"$1\"
      port = \"http\"
      tags = [\"steppe.https=$1.internal\"]
    }"
}

# ask NAME[/PATH] [FLAG...]: prints the body and the status.
ask() { curl -sSk -m 30 --resolve "${1%%/*}:443:$front" -w ' %{http_code}\n' "${@:2}" "https://$1" | xargs -0 echo -n | tr '\n' ' '; }
# state_of NAME: as in `ingress status`.
state_of() { query 'ingress?namespace=*' ".Jobs[].Routes[] | select(.Host == \"$1\") | .State + (if .Relayed then \" relayed\" else \"\" end)"; }
connections_of() { on "$1" ss -Htn state established dport = 4647 | wc -l; }
