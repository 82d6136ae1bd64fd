# Runs the web UI's tests against the cluster of lib/site.sh.

# in_browser SCRIPT [ARGUMENT...]: a script of agent/ui/tests.
in_browser() { STEPPE_ADDR=$NOMAD_ADDR NODE_EXTRA_CA_CERTS=$NOMAD_CACERT node "/src/agent/ui/tests/$1" "${@:2}"; }
