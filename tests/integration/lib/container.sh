# Sourced by the tests of containers, in place of lib/agent.sh, with $images naming the stand-ins that they need.
#
# The test runs in namespaces of its own: a node at 10.99.0.1 and fd99::1 with no route anywhere, a neighbour at .2
# (`outside COMMAND`), and a real registry on loopback that is the only mirror of Docker Hub.
export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=/src/tools/stand_ins
if [ -z "${STAND_INS:-}" ]; then
  [ "$(id -u)" = 0 ] || { printf 'SKIPPED %s: containers need root\n' "${0##*/}"; exit 0; }
  # shellcheck disable=SC2086 # lists of words
  STAND_INS=$(/src/tools/stand_ins/images.py ${images:-busybox}) &&
    { [ -z "${packages:-}" ] || /src/tools/stand_ins/debian.py "/cache/stand-ins/${packages_in:-cni}" $packages; } || exit 1
  STAND_INS=$STAND_INS exec unshare --net --mount --uts "$0" "$@"
fi
. /src/tests/integration/lib/agent.sh
started=()  # processes that end with the test
mirror=127.0.0.1:5000
node_ip=10.99.0.1

hostname node
ip link set lo up
unshare --net sleep 100000 &
neighbour=$!; started+=($!)
while [ "/proc/$neighbour/ns/net" -ef /proc/self/ns/net ]; do sleep 0.05; done
outside() { nsenter --net="/proc/$neighbour/ns/net" "$@"; }
ip link add up0 type veth peer name far0 netns "$neighbour"
ip addr add $node_ip/24 dev up0; ip addr add fd99::1/64 dev up0 nodad; ip link set up0 up
outside sh -c 'ip link set lo up; ip addr add 10.99.0.2/24 dev far0; ip addr add fd99::2/64 dev far0 nodad; ip link set far0 up'
printf 'nameserver 10.99.0.2\nsearch example.org\n' >"$work/resolv.conf"; mount --bind "$work/resolv.conf" /etc/resolv.conf
printf '127.0.0.1\tlocalhost node\n' >"$work/hosts"; mount --bind "$work/hosts" /etc/hosts

# The test may add images: they go to a layer above the stand-ins.
storage=$work/storage
mkdir "$storage" "$work/storage-upper" "$work/storage-work"
mount -t overlay overlay -o "lowerdir=$STAND_INS,upperdir=$work/storage-upper,workdir=$work/storage-work" "$storage"

# start_registry ADDRESS [MORE-OF-http [MORE-YAML]]: sets registry_pid.
start_registry() {
  printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: "%s"%s}\n%s\n' "$storage" "$1" "${2:+, $2}" "${3:-}" >"$work/registry-$1.yml"
  docker-registry serve "$work/registry-$1.yml" >>"$work/registry-$1.log" 2>&1 &
  registry_pid=$!; started+=("$registry_pid")
  until_text "a registry is at $1" '^[24]' curl -s -o /dev/null -w '%{http_code}' "http://$1/v2/" >/dev/null
}
start_registry $mirror

# configure [PLUGIN-SETTINGS [CLIENT-SETTINGS]]
configure() {
  cat >"$work/agent.hcl" <<HCL
client {
  network_interface = "up0"
  cpu_total_compute = 100000
  memory_total_mb   = 100000
  disk_total_mb     = 1000000
  disk_free_mb      = 1000000
  ${2:-}
}
plugin "docker" {
  config {
    endpoint = "unix://$work/docker.sock"
    registry "docker.io" {
      mirrors      = ["http://$mirror"]
      mirrors_only = true
    }
    ${1:-}
  }
}
HCL
}
data=$work/data
start_node() { start_agent -server -client -data-dir "$data" -bind 127.0.0.1 -config "$work/agent.hcl"; }

at_end() {
  local pid
  for pid in $(pgrep --ns $$ --nslist net '^steppe-(exec|dns)') $(own_executors); do kill -KILL "$pid"; done 2>/dev/null
  kill "${started[@]}" 2>/dev/null
  awk -v d="$work/" 'index($2, d) == 1 {print $2}' /proc/self/mounts | tac | xargs -r umount -l
}
own_executors() {
  local pid above=${data%/*}
  for pid in $(pgrep '^steppe-exec'); do
    find "/proc/$pid/fd" -lname "*/${above##*/}/*" -printf "$pid\n" -quit
  done 2>/dev/null
}

# job ID CONFIG [TASK [GROUP]]: a batch job with the container task t, which is not tried again. $driver and $space change it.
write_job() {
  cat >"$work/$1.hcl" <<HCL
job "$1" {
  type      = "batch"
  namespace = "${space:-default}"
  group "g" {
    restart {
      attempts = ${attempts:-0}
      delay    = "1s"
      mode     = "fail"
    }
    reschedule {
      attempts  = 0
      unlimited = false
    }
    ${4:-}
    task "t" {
      driver = "${driver:-docker}"
      config {
        $2
      }
      ${3:-}
    }
  }
}
HCL
}
job() {
  write_job "$@"
  steppe job run -detach "$work/$1.hcl" >"$work/$1.out" 2>&1 || { bad "$1 is accepted"; cat "$work/$1.out"; }
}
# script TEXT: the keys that run it in busybox.
script() { printf 'image = "%s"\nargs = ["sh", "-c", %s]\n' "${image:-busybox:1}" "$(jq -n --arg text "$1" '$text | gsub("\\$\\{"; "$${")')"; }
allocs_of() { curl -s "$STEPPE_ADDR/v1/job/$1/allocations?namespace=${space:-default}"; }
alloc_of() { allocs_of "$1" | jq -r 'sort_by(.CreateIndex) | .[-1].ID // empty'; }
status_of() { allocs_of "$1" | jq -r '[.[].ClientStatus] | join(" ")'; }
events_of() { allocs_of "$1" | jq -r '.[] | .TaskStates[]?.Events[] | .Type + ": " + .DisplayMessage'; }
log_of() { steppe alloc logs -namespace "${space:-default}" -task "${2:-t}" "$(alloc_of "$1")"; }
errors_of() { steppe alloc logs -stderr -task "${2:-t}" "$(alloc_of "$1")"; }
inside() { steppe alloc exec -i=false -task "${task:-t}" "$(alloc_of "$1")" "${@:2}"; }
port_of() { curl -s "$STEPPE_ADDR/v1/allocation/$(alloc_of "$1")" | jq -r '.AllocatedResources.Shared.Ports[0].Value'; }
# prints NAME JOB PATTERN: the task's output has it in the end.
prints() {
  for _ in $(seq 600); do
    log_of "$2" 2>/dev/null | grep -Eq -- "$3" && { ok "$1"; return 0; }
    [ "$(status_of "$2")" != failed ] || break
    sleep 0.1
  done
  bad "$1: never \"$3\" in the output of $2"; log_of "$2"; errors_of "$2"; events_of "$2"
}
# fails NAME JOB PATTERN: the task has failed, and an event says why.
fails() { until_text "$2 ends" '^(failed|complete)$' status_of "$2" >/dev/null; expect_text "$1" "$3" events_of "$2"; }
get() { curl -s -m 5 "$@"; }
