# Sourced in place of lib/container.sh: one node with ACLs that runs containers, and its management token.
# shellcheck disable=SC2154 # lib/agent.sh sets work
. /src/tests/integration/lib/container.sh
configure
echo 'acl { enabled = true }' >>"$work/agent.hcl"
export NOMAD_TOKEN=
# start_node asks this, which takes a token.
has_ready_node() {
  [ -n "$NOMAD_TOKEN" ] || NOMAD_TOKEN=$(steppe acl bootstrap -t '{{.SecretID}}' 2>/dev/null)
  steppe node status 2>/dev/null | grep -q ready
}
start_node
cd "$work" || exit 1
