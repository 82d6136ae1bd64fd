#!/usr/bin/env bash
# (long) One-off containers that outlive their command, forgotten flags, a crashed release, a moved tag, and a node that is away.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/content.sh
form_cluster s1 c1
use_stand_in_docker
compose() { steppe compose "$@" </dev/null; }
mkdir shop tags fleet
cd shop || exit 1
echo 'FROM busybox:1' >Dockerfile
cat >compose.yaml <<'YAML'
services:
  db: {build: ., command: sleep 9999, init: true, volumes: [rows:/rows, /scratch, ./files:/files]}
  deaf: {image: "busybox:1", command: sleep 8888, stop_grace_period: 1h}
volumes: {rows: {}}
YAML
must compose up
expect_text "restart -t kills a service that ignores its signal" '^deaf .* running' compose restart -t 1 deaf
expect "and so does stop" compose stop -t 1
lacks "a stopped project is not listed" shop compose ls
expect "run finds the data of a stopped service" compose run db touch /rows/a /scratch/a /files/a
must compose start db
expect "as the service sees" compose exec db ls /rows/a /scratch/a /files/a
sed -i /deaf/d compose.yaml

expect_text "run -d prints a name" '^task$' compose run -d --name task db sh -c 'until [ -e /rows/go ]; do sleep 1; done; echo "it'\''s done"'
expect_text "up keeps it while it works" '^task .* running' compose up
must compose exec db touch /rows/go
until_text "it completes" '^task .* completed' compose ps
until_text "with its output" "it's done" compose logs task
before=$(compose ps -q db)
lacks "the next up removes it" '^task' compose up --force-recreate
expect "and replaces a service if it is told to" test "$before" != "$(compose ps -q db)"

"$bin/steppe" compose run db sh -c 'touch /rows/began; sleep 9999' </dev/null &
run=$!
await compose exec db test -e /rows/began
kill $run
exits "a signal ends run" 143 wait $run
lacks "and removes its container" db-run compose ps

must compose up
sed -i 's/command: sleep 9999/command: "false", restart: "no"/' compose.yaml
refused "up names the way back after a crash" 'To go back.*: steppe job revert shop [0-9]+$' compose up
expect "which works" steppe job revert shop "$(awk '/^To go back/ {version = $NF} END {print version}' "$work/out")"
expect "on the same data" compose exec db ls /rows/a
must compose down -v

sed -i 's/command: "false"/command: sleep 9999/' compose.yaml
for node in s1 c1; do
  close_node s1
  close_node c1
  open_node $node
  must compose -p "on-$node" run db touch /rows/early
  open_node s1
  open_node c1
  must steppe system gc
  expect_text "the first up goes where run has written" "^db .* $node +running" compose -p "on-$node" up
  expect "and finds the data" compose -p "on-$node" exec db ls /rows/early
  must compose -p "on-$node" down -v
done

cd ../tags || exit 1
release() {
  echo "$1" >version
  must docker build --tag=app:1 -- .
  must steppe container image push app:1
}
versions() { for service in db worker; do compose exec $service cat /version; done | xargs; }
printf 'FROM busybox:1\nCOPY version /version\n' >Dockerfile
cat >compose.yaml <<'YAML'
services:
  worker: &app {image: "steppe.internal/app:1", command: sleep 9999, init: true, restart: "no"}
  db: {<<: *app, volumes: [/rows]}
YAML
release one
must compose up
release two
expect_text "up says that a tag has moved" 'compose pull' compose up
expect_text "and the service with data holds it for both" '^one one$' versions
must compose pull worker
expect_text "pull deploys nothing" '^one one$' versions
release three
must compose up
expect_text "the next up deploys what was pulled, for both" '^two two$' versions
expect_text "run has a terminal" 'on-terminal' script -qec "$bin/steppe compose run --rm -it db sh -c 'test -t 1 && echo on-terminal'" /dev/null
must steppe alloc signal "$(compose ps -q worker)"
until_text "a service fails" '^worker .* failed' compose ps
expect_text "and start runs it again" '^worker .* running' compose start worker
must compose down -v

cd ../fleet || exit 1
printf 'FROM busybox:1\nVOLUME /data\n' >Dockerfile
echo 'services: {a: {build: ., command: sleep 9999, stop_signal: SIGKILL}}' >compose.yaml
must compose up -instances 2
expect "run is on the network of the first instance" compose run a nslookup -type=a a
must compose up a
expect "up SERVICE keeps the instances" compose exec --index 2 a true
must compose up
expect "and so does an up without the flag" compose exec --index 2 a true
expect_text "the flag takes one away" 'Instances go from 2 to 1' compose up -instances 1
refused "which then ends" 'replica 2 of the service a is not running' compose exec --index 2 a true
must compose down -v

must compose up -instances 2
refused "a change to every node needs consent" 'delete-data' compose up -every-node
expect "-yes changes to every node" compose up -every-node -yes
until_text "where it then runs" '^c1 s1$' live fleet NodeName
must compose up
expect_text "an omitted -every-node keeps it there" '^c1 s1$' live fleet NodeName
must compose stop
expect_text "it stops and starts there" '^a .* c1 +running' compose start
must compose down
stop_agent_on c1
refused "down -v fails while a node with an image's volume is away" 'node c1 does not answer' compose down -v
start_agent_on c1
until_text "and deletes it later" 'Removed the volume fleet_a_at_data on node c1' compose down -v
end_test
