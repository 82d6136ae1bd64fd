#!/usr/bin/env bash
# A large artifact lies on a node once. Each task may change its own view of it, and room is made for the next one.
. "$(dirname "$0")/../lib/container.sh"
cd "$work" || exit 1
mkdir -p "$data" www
mount -t tmpfs -o size=300m,mode=700 tmpfs "$data"
configure '' 'gc_disk_usage_threshold = 100
  options { "ephemeral_disk.enforce" = "true" }'
echo 'plugin "raw_exec" {
  config { enabled = true }
}' >>agent.hcl
start_node
python3 -m http.server -b 127.0.0.1 -d www 5010 >/dev/null 2>requests &
started+=($!)
until_text "the files are served" '^200$' get -o /dev/null -w '%{http_code}' http://127.0.0.1:5010/

# fill FILE MIB: its first line is its name.
fill() { { echo "${1##*/}"; head -c "$2"M /dev/zero; } >"$1"; }
# artifact FILE [LINES]
artifact() {
  printf 'artifact {\n source = "http://127.0.0.1:5010/%s"\n options { checksum = "sha256:%s" }\n%s\n}\n' \
    "$1" "$(sha256sum <"www/$1" | cut -c1-64)" "${2:-}"
}
# task NAME SCRIPT LINES: $driver changes it.
task() {
  printf 'task "%s" {\n driver = "%s"\n kill_signal = "SIGKILL"\n resources { memory = 128 }\n' "$1" "${driver:-docker}"
  printf 'logs {\n max_files = 1\n max_file_size = 1\n}\n config {\n'
  if [ "${driver:-docker}" = docker ]; then script "$2"; else printf 'command = "/bin/sh"\nargs = ["-c", "%s"]\n' "$2"; fi
  printf '}\n%s\n}\n' "$3"
}
# service JOB TASK-LINES [GROUP-LINES]: its task t sleeps.
service() {
  steppe job run -detach - >"$1.out" 2>&1 <<HCL || { bad "$1 is accepted"; cat "$1.out"; }
job "$1" {
  group "g" {
    restart { delay = "1s" }
    update {
      max_parallel     = 3
      min_healthy_time = "0s"
    }
    ${3:-}
    $(task t 'exec sleep 600' "$2")
  }
}
HCL
}
in_task() { inside "$1" /bin/sh -c "cd \$NOMAD_TASK_DIR && $2"; }
has_model() { until_text "$1" "^${3:-model}\$" in_task "$2" "head -n 1 ${4:-model}"; }
used() { df --output=used -m "$data" | tail -n 1; }
grew_by_less() { expect "$1" test $(($(used) - before)) -lt "$2"; }
views() { awk -v d="$data/alloc/" '$3 == "overlay" && index($2, d) == 1 {print $2}' /proc/self/mounts; }
count_views() { views | wc -l; }
remove() {
  for name; do steppe job stop -purge -detach "$name" >/dev/null; done
  collected() { curl -s -X PUT "$STEPPE_ADDR/v1/client/gc" >/dev/null; count_views; }
  until_text "the views of $* go with their allocations" "^${others:-0}\$" collected
}

fill www/model 40
before=$(used)
small_disk='ephemeral_disk { size = 10 }'
template='template {
  data        = "rendered"
  destination = "local/settings"
}'
for name in docker exec raw_exec; do driver=$name service $name "$(artifact model)
$template" "$small_disk"; done
for name in docker exec raw_exec; do has_model "a task of $name has a model larger than its ephemeral_disk" $name; done
grew_by_less "all three take its room once" 50
expect_text "and it was downloaded once" '^1$' grep -c 'GET /model' requests
expect_text "a template lies beside it" '^rendered$' in_task exec 'cat settings'
expect_text "alloc fs lists both" '^model settings$' \
  eval "steppe alloc fs $(alloc_of docker) t/local | awk 'NR > 1 {print \$NF}' | xargs"

expect "a task renames its model and changes its mode" in_task docker 'chmod 600 model && mv model mine && echo own >own'
grew_by_less "which copies nothing" 50
expect "another overwrites its model" in_task raw_exec 'echo spoilt >model'
has_model "the third still has the original" exec

stop_agent
start_node
has_model "a view outlasts the agent" docker model mine
expect_text "and is not mounted again" '^3$' count_views

# A reboot ends the tasks and their mounts.
mapfile -t tasks < <(for name in docker exec raw_exec; do task_pid "$(alloc_of $name)" t; done)
kill_agent
kill -KILL "${tasks[@]}"
for pid in "${tasks[@]}"; do timeout 30 tail --pid "$pid" -s 0.05 -f /dev/null; done
views | xargs umount -l
start_node
has_model "it returns after a reboot" docker model mine
expect_text "with the task's own files" '^own$' in_task docker 'cat own'
has_model "and its changes" raw_exec spoilt

first=$(alloc_of docker)
service docker "$(artifact model)" 'ephemeral_disk { sticky = true }'
has_model "a disk that becomes sticky gets a copy" docker
has_model "and keeps what its view has had" docker model mine
expect "in a new allocation" test "$(alloc_of docker)" != "$first"
remove docker exec raw_exec

# ---- Archives and the shared directory ----
mkdir -p folder/weights
fill folder/weights/part 34
tar -czf www/folder.tar.gz -C folder weights
before=$(used)
service owned "$(artifact folder.tar.gz 'chown = true')
user = \"65534\""
service shared "" "$(task setup 'echo fetched' "lifecycle { hook = \"prestart\" }
$(artifact folder.tar.gz 'destination = "../alloc/"')")"
has_model "an archive is unpacked" owned part weights/part
expect_text "for the task's user" '^65534$' in_task owned 'stat -c %u weights/part'
has_model "a prestart task's artifact is in the shared directory" shared part /alloc/weights/part
expect_text "with its own owner" '^0$' in_task shared 'stat -c %u /alloc/weights/part'
expect_text "beside the logs" '^fetched$' log_of shared setup
grew_by_less "both take its room once" 44
others=1 remove owned
remove shared
expect_text "those logs are kept after the allocation" 'fetched$' steppe log search -job shared fetched

# ---- Room ----
fill www/old 110
job old "$(script 'head -n 1 /local/old')" "$(artifact old)"
prints "a model may take more than a third of the disk" old '^old$'
until_text "its job ends" '^complete$' status_of old
service running "$(artifact model)"
has_model "another one runs" running

fill www/new 180
service new "$(artifact new)"
has_model "a new model gets the room of unused ones, and of a finished allocation" new new new

truncate -s 100M www/too-much
job too-much "$(script true)" "$(artifact too-much)"
fails "one that cannot fit is refused at once" too-much "needs 100 MiB more, and the node's disk has [0-9]+ MiB free"
: >requests
service again "$(artifact model)"
has_model "what running tasks use is still there" again
no_match "without a download" GET requests
mount -o remount,size=600m "$data"

# ---- Uploads ----
service uploaded 'artifact { source = "./folder" }'
has_model "an uploaded folder is unpacked" uploaded part weights/part
before=$(used)
service edited 'artifact { source = "./folder" }' 'count = 2'
until_text "two more instances have it" '^running running$' status_of edited
has_model "with its files" edited part weights/part
grew_by_less "and take no room" 10

# ---- Sources that are not kept ----
: >requests
service unchecked 'artifact { source = "http://127.0.0.1:5010/model" }' 'count = 3'
until_text "three instances get a file that has no checksum and no ETag" '^running running running$' status_of unchecked
has_model "whole" unchecked
expect_text "each by a download of its own" '^3$' grep -c 'GET /model' requests

git init -q -b main repo
commit() {
  echo "$1" >repo/build
  git -C repo add build
  git -C repo -c user.name=t -c user.email=t@example.org commit -qm "$1"
  git -C repo tag "$1"
  git -C repo update-server-info
}
checkout() { printf 'artifact {\n source = "git::http://127.0.0.1:5010/repo.git?ref=%s"\n destination = "local/code"\n}' "$1"; }
ln -s ../repo/.git www/repo.git
commit one
service code "$(checkout one)"
has_model "a task has a checkout" code one code/build
commit two
: >requests
service code "$(checkout two)"
has_model "its update has the checkout that was fetched ahead" code two code/build
expect_text "with git's owner" '^65534$' in_task code 'stat -c %u code/build'
expect_text "by one clone" '^1$' grep -c 'GET /repo.git/info/refs' requests
end_test
