#!/usr/bin/env bash
# (long) The HTTPS page tells names that work from those that do not answer or resolve.
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/keepers.sh
form_cluster s1
use_stand_in_docker
start_authority
point_names "${address[s1]}" {good,ssh,mute}.example.org
must steppe namespace apply steppe
expect "the ingress is enabled" enable_ingress s1

# named JOB SCRIPT: it listens on port 80, and asks for JOB.example.org.
named() {
  local service
  service=$(printf 'service {\nname = "%s"\nport = "http"\ntags = ["steppe.https=%s.example.org"]\n}\n' "$1" "$1")
  must steppe job run -detach - <<HCL
job "$1" {
  update { min_healthy_time = "1s" }
$(ports='port "http" { to = 80 }' member g "$2" "$service")
}
HCL
}
named good "$(serve good)"
named ssh 'exec nc -ll -p 80 -e echo SSH-2.0-stand-in'
named mute 'exec nc -ll -p 80 -e sleep 999'
until_text "a name is served" '^good$' visit good.example.org
in_browser https_states.js silent

sed -i '/ good.example.org$/d' names
point_names "${address[s1]}"
in_browser https_states.js unnamed
end_test
