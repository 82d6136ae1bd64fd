# Sourced first by the tests that need real programs, with $peers naming them: they are taken from PATH (conda-forge has
# nomad, vault, consul, traefik, prometheus and etcd; Nomad needs a newer consul, such as Debian 11's). The script runs again
# in the build root.
# shellcheck disable=SC2154 # the sourcing script sets peers, and lib/agent.sh the others
if [ ! -d /cache ]; then
  script=$(realpath --relative-to="$(dirname "${BASH_SOURCE[0]}")/../../.." "$0")
  cd "$(dirname "${BASH_SOURCE[0]}")/../../.." || exit 1
  mkdir -p build/test/peers
  for name in $peers; do
    program=$(command -v "$name") || { echo "SKIPPED ${0##*/}: no $name in PATH"; exit 0; }
    ln -fL "$program" build/test/peers/ 2>/dev/null || cp -uL "$program" build/test/peers/
  done
  exec tools/sdk/sdk run env STEPPE_BENCH_GOALS="${STEPPE_BENCH_GOALS:-}" "$script" "$@"
fi
for name in $peers; do
  [ -x "/src/build/test/peers/$name" ] || { echo "SKIPPED ${0##*/}: no $name; start the script outside the build root"; exit 0; }
done
export TRAEFIK=/src/build/test/peers/traefik PROMETHEUS=/src/build/test/peers/prometheus CHECKPOINT_DISABLE=1
# shellcheck source=service.sh # $harness may name another
. "/src/tests/integration/lib/${harness:-service}.sh"
PATH=$PATH:/src/build/test/peers

# start_consul HTTP-PORT DNS-PORT
start_consul() {
  consul agent -dev -node node -http-port "$1" -dns-port "$2" -log-level warn -hcl 'disable_update_check = true' >>"$work/consul.log" 2>&1 &
  # shellcheck disable=SC2034 # for the sourcing script
  consul_pid=$!; started+=($!)
  until_text "Consul is up" ':8300' get "http://127.0.0.1:$1/v1/status/leader" || { tail "$work/consul.log"; exit 1; }
}

need_consul_for_jobs() {
  grep -Eq '^Consul v(0\.|1\.[0-7]\.)' <<<"$(consul version)" || return 0
  skip_test "jobs with services are placed only beside Consul 1.8 or later"
}
