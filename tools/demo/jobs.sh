# The example jobs of tools/run, and the file server and registry on loopback from which they are downloaded.
# shellcheck disable=SC2154 # tools/demo/processes.sh sets the variables

start_files() {
  mkdir -p "$state/www"
  sdk tar -C "$tree/bin" --mtime=@0 --owner=0 --group=0 -czf "$state/www/hello.tar.gz" hello-service
  alive files 'busybox httpd' ||
    launch_server files "$(files_port)" busybox httpd -f -p "127.0.0.1:$(files_port)" -h "$state/www"
}

# The images are made from Debian's packages, so no public registry is needed.
start_registry() {
  local storage
  alive registry docker-registry && return 0
  storage=$(sdk env PYTHONDONTWRITEBYTECODE=1 tools/stand_ins/images.py busybox guestbook 2>"$state/registry.log") ||
    { tail -n 30 "$state/registry.log"; die "the container images could not be made"; }

  printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: "127.0.0.1:%s"}\n' \
    "$storage" "$(registry_port)" >"$state/registry.yml"
  launch_server registry "$(registry_port)" docker-registry serve "$state/registry.yml"
}

random_word() { od -An -N8 -tx8 /dev/urandom | tr -d ' '; }
# query PATH JQ-ARGUMENT...
query() { steppe operator api -X GET "$1" </dev/null | sdk jq -er "${@:2}"; }

# submit NAME ARGUMENT...: on a busy host a young cluster changes its leader. The same job again changes nothing.
submit() {
  steppe job run -output "${@:2}" >/dev/null || die "the job file of $1 has an error"
  await 600 try "job $1: waiting for the servers" steppe job run -detach "${@:2}" || die "the job $1 was not accepted"
}

deployment_has_ended() {
  local version text=
  version=$(query "/v1/job/$1" .Version) &&
    text=$(query "/v1/job/$1/deployment" --argjson version "$version" 'select(.JobVersion == $version) |
      "\([.TaskGroups[].HealthyAllocs] | add) of \([.TaskGroups[].DesiredTotal] | add) healthy, \(.Status)"')
  echo "job $1: ${text:-waiting for its deployment}"
  [[ $text == *successful || $text == *failed ]]
}

# find_line JOB PATTERN: in the log of its newest allocation. The line goes to $state/line, and the id to $state/alloc.
find_line() {
  query "/v1/job/$1/allocations" 'max_by(.CreateIndex).ID' >"$state/alloc" &&
    steppe alloc logs "$(cat "$state/alloc")" | grep "$2" >"$state/line"
}
show_line() {
  await 300 try "job $1: waiting for its output" find_line "$@" || { steppe job status "$1"; die "the job $1 printed nothing"; }
  head -n 1 "$state/line"
}

# run_hello ADDRESS-OF-THIS-HOST COUNT
run_hello() {
  say "job"
  random_word >"$state/word"
  submit hello -var "source=http://$1:$(files_port)/hello.tar.gz" -var "word=$(cat "$state/word")" -var "count=$2" \
    -var "checksum=sha256:$(sha256sum <"$state/www/hello.tar.gz" | cut -c1-64)" tests/data/hello.nomad.hcl

  await 900 deployment_has_ended hello && [ "$(query /v1/job/hello/deployment .Status 2>/dev/null)" != failed ] ||
    { steppe job status hello; die "the job hello did not become healthy"; }
  show_line hello "hello $(cat "$state/word") from allocation"
}

run_script() {
  local word
  word=$(random_word)
  submit script -var "word=$word" tests/vm/script.nomad.hcl
  show_line script "^script $word on "
}

# The database keeps its first password, so the variable is only created.
provide_password() {
  steppe var get nomad/jobs/guestbook >/dev/null ||
    steppe var put -check-index 0 -out=none nomad/jobs/guestbook "password=$(random_word)"
}

submit_application() {
  local registry
  registry=10.0.2.2:$(registry_port)
  await 600 try "job guestbook: waiting for the servers" provide_password || die "the guestbook's password was not stored"
  submit guestbook -var "registry=$registry" tools/demo/guestbook.nomad.hcl
  submit web -var "image=$registry/library/busybox:1" tools/demo/web.nomad.hcl
}

guestbook_url() { echo "http://127.0.0.1:$(web_port "$(connected_nodes | head -n 1)")/guestbook/"; }
guestbook_line() { sdk curl -fsS -m 30 "$(guestbook_url)" | grep -o 'PostgreSQL [^<]*'; }
container_lines() {
  local n
  for n in $(connected_nodes); do sdk curl -fsS -m 10 "http://127.0.0.1:$(web_port "$n")/" || return 1; done
}

# is_wanted JOB: false only if the servers say that it is stopped or gone.
is_wanted() { [ "$(query /v1/jobs "any(.ID == \"$1\" and (.Stop | not))" 2>/dev/null)" != false ]; }

# show_answer JOB PROGRESS COMMAND: fails if the user has stopped the job.
show_answer() {
  is_wanted "$1" || return 1
  await 900 try "job $1: $2" save "$state/line" "$3" || { steppe health; die "the job $1 does not answer"; }
  cat "$state/line"
}

show_application() {
  show_answer web "waiting for a container on each machine" container_lines || return 0
  show_answer guestbook "waiting for PostgreSQL" guestbook_line || return 0
}
