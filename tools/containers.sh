# Sourced by tools/run: a registry on loopback with an image made from Debian's busybox, and a job that runs it on every
# machine of the cluster.
# shellcheck disable=SC2154 # port and state are those of tools/run
registry_port() { printf '%s' $((port + 11)); }

start_registry() {
  local storage
  alive registry docker-registry && return 0
  storage=$(sdk env PYTHONDONTWRITEBYTECODE=1 tools/stand_ins/images.py busybox) || die "the container image could not be made"
  printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: "127.0.0.1:%s"}\n' \
    "$storage" "$(registry_port)" >"$state/registry.yml"
  setsid tools/sdk/sdk run docker-registry serve "${state#"$repo/"}/registry.yml" >"$state/registry.log" 2>&1 </dev/null 9>&- &
  echo $! >"$state/registry.pid"
  await 60 sdk curl -fs -o /dev/null "http://127.0.0.1:$(registry_port)/v2/" ||
    die "the registry did not come up (see $state/registry.log)"
}

containers_answer() {
  local n
  for n in $(nodes); do
    node_alive "$n" && [ ! -e "$(node_dir "$n")/cut" ] || continue
    sdk curl -fs -m 5 "http://127.0.0.1:$(web_port "$n")/" || { echo "job web: waiting for the container on node-$n"; return 1; }
  done
}

run_containers() {
  say "container job"
  start_registry
  await 600 submitted -var "image=10.0.2.2:$(registry_port)/library/busybox:1" tests/data/web.nomad.hcl ||
    die "the job web was not accepted"
  show_containers
}

show_containers() {
  await 900 containers_answer || { steppe job status web; die "the containers do not answer"; }
  containers_answer
}
