#!/usr/bin/env bash
# Docker's commands work by a service's name, and leave the other services and a finished migration alone.
# shellcheck disable=SC2016 # the containers expand the variables
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
form_cluster s1
compose() { steppe compose "$@" </dev/null; }
mkdir shop
cd shop || exit 1
printf 'PART=fir\nWORD=${PART}st\nCLOUD_KEY=unused\n' >.env
cat >compose.yaml <<'YAML'
x-small: &small {image: "busybox:1", stop_signal: SIGKILL, volumes: [rows:/rows], environment: [WORD]}
services:
  db: {<<: *small, command: httpd -f -h /rows, oom_kill_disable: true}
  migrate: {<<: *small, command: sh -c 'echo ran >>/rows/migrations'}
  web:
    <<: *small
    command: sleep 9999
    ports: ["8080:80"]
    healthcheck: {test: "test ! -e /tmp/ill", interval: 1s, retries: 1}
    depends_on: {db: {condition: service_started}, migrate: {condition: service_completed_successfully}}
  tool: {<<: *small, entrypoint: [sh, -c], profiles: [tools]}
volumes: {rows: {}}
YAML

expect_text "config resolves variables" '^      WORD: first$' compose config
expect_text "a dry run lists the services" '^web +start' compose --dry-run up
expect_text "and stores nothing" '^0 0$' echo "$(query jobs length) $(query vars length)"
exits "run works before the first up, and has the command's status" 3 compose run --rm tool 'echo early >/rows/index.html; exit 3'
expect_text "up prints the address" '^web .* running .*:8080->80' compose up -d --wait --remove-orphans
cp "$work/out" said
no_match "and no evaluation" -i evaluation said
expect_text "keys without effect share a line" 'no effect.*: oom_kill_disable$' cat said
expect_text "ls has the project" '^shop +default +running' compose ls
expect_text "the editor gets the file" 'x-small' steppe var get -item Compose nomad/jobs/shop/~source
expect_text "and of .env only what is used" '^WORD=first$' xargs < <(steppe var get -item Env nomad/jobs/shop/~source)

web=$(compose ps -q web)
expect_text "exec takes Docker's flags" '^7 /tmp a b$' compose -p shop exec -it -u7 -w /tmp -e 'A=a b' web sh -c 'echo $(id -u) $PWD $A'
refused "and names the services" 'It has: db, migrate, web' compose exec wbe true
must compose exec -d web sh -c 'until [ -e /tmp/sent ]; do sleep 0.1; done; cp /tmp/sent /tmp/seen'
must compose cp .env web:/tmp/sent
await compose exec web test -s /tmp/seen
must compose cp web:/tmp/seen back
expect "cp and a detached command pass a file on" cmp .env back
expect "run has the network, the secrets and standard input, and prints nothing else" \
  diff <(echo early first piped) <(echo piped | steppe compose run -T --rm web sh -c 'echo $(wget -qO- db) $WORD $(cat)')
lacks "and leaves no variable" web-run steppe var list

version=$(query job/shop .Version)
must steppe acl policy apply runner - <<<'namespace "default" {
  capabilities = ["read-job", "submit-job", "alloc-exec"]
  variables { path "nomad/jobs/*" { capabilities = ["read", "write"] } }
}'
runner=$(steppe acl token create -policy runner -t '{{.SecretID}}')
# at_once COMMAND: runs it in four containers of web, and prints what they have printed.
at_once() {
  for _ in 1 2 3 4; do compose run -token "$runner" -T --rm web sh -c "$1" & done | xargs
}
expect_text "runs at the same time all work, with few rights" '^first first first first$' at_once 'echo $WORD'
expect_text "run -d prints a name" '^task$' compose run -d --name task --publish 8081:80 web sleep 9999
refused "which is then taken" 'the name task is taken' compose run --name task web true
expect_text "ps has the container" '^task .* running .*:8081->80' compose ps
expect_text "exec enters it" '^early$' compose exec task wget -qO- db
lacks "ls has no such project" task compose ls
expect_text "stop removes it" '^Stopped task$' compose stop task
lacks "from ps" '^task' compose ps
expect_text "none of these has made a version" "^$version$" query job/shop .Version

must compose exec db touch /layer
must compose stop db
must steppe system gc
expect_text "the jobs of run are collected" '^shop$' query jobs 'map(.ID) | join(" ")'
expect_text "a service that others wait for can stop" '^db .* stopped' compose ps
refused "exec says so" 'db is not running' compose exec db true
expect_text "start brings it back" '^db .* running' compose start db
expect "with its writable layer" compose exec db test -e /layer
expect_text "restart waits for the new process" '^db .* running +1 ' compose restart db
expect_text "pull finds nothing new" 'No tag has moved' compose pull
expect_text "none of these has run the migration again" '^1$' compose exec web grep -c ran /rows/migrations

echo WORD=second >.env
must compose stop db
must compose up db
expect "a changed service has a new layer" compose exec db test ! -e /layer
expect_text "up SERVICE updates that service" '^second$' compose exec db sh -c 'echo $WORD'
expect "and the others have run all along" test "$web" = "$(compose ps -q web)"

must compose up
expect_text "an unchanged up accepts a completed service" 'Nothing has changed' compose up
must steppe var patch nomad/jobs/shop/db/db WORD=rotated
stop_agent_on s1 KILL
start_agent_on s1
await compose exec db true
expect_text "up keeps a value that was set in the cluster before a crash" 'WORD keeps the value that was set in nomad/jobs/shop/db/db' compose up db
must compose restart db
expect_text "which the service gets" '^rotated$' compose exec db sh -c 'echo $WORD'
must steppe var put -force nomad/jobs/shop/db/db WORD=replaced
expect_text "also one that has replaced the whole variable" 'WORD keeps the value' compose up db
expect_text "which the service gets too" '^replaced$' compose exec db sh -c 'echo $WORD'
expect_text "and so does a one-off container" '^replaced$' compose run --rm --no-deps db sh -c 'echo $WORD'
expect_text "unless it is given another" '^second$' compose run --rm --no-deps -e WORD=second db sh -c 'echo $WORD'
must steppe operator api -X PUT '/v1/var/nomad/jobs/shop/db/db?lock-acquire' <<<'{"Lock": {"ID": "mine", "TTL": "10m"}}'
WORD=third refused "up says that a variable is locked" 'has changed or locked this variable' compose up db
cp "$work/out" "$work/refusal"
no_match "without its secrets" replaced "$work/refusal"
must steppe operator api -X PUT '/v1/var/nomad/jobs/shop/db/db?lock-release' <<<'{"Lock": {"ID": "mine"}}'
must compose exec web touch /tmp/ill
until_text "a check fails" unhealthy compose ps
refused "and an unchanged up names its service" 'web is unhealthy' compose up

expect_text "a dry run only prints" 'Ports that are no longer published: 8080' compose down -dry-run
expect "so the project still runs" compose exec web true
must compose exec web touch /layer
must compose run -d --name task web sleep 9999
must compose stop web
expect_text "down names a one-off container" 'One-off containers that are removed: task' compose down -yes
expect_text "and ends it" '^0$' query allocations 'map(select(.ClientStatus == "running")) | length'
lacks "with its variable" task steppe var list
expect_text "runs at the same time start their dependencies" '^early early early early$' at_once 'wget -qO- db'
must compose up
expect "down discards the layer of a stopped service" compose exec web test ! -e /layer
expect_text "down -v says what it deletes" 'deleted with their data: shop_rows' compose down -v

# a and b each stop only when the other has been told to.
cat >compose.yaml <<'YAML'
name: crowd
x-pair: &pair
  image: busybox:1
  stop_grace_period: 10m
  volumes: [marks:/marks]
  entrypoint:
    - sh
    - -c
    - |
      trap 'touch /marks/$$0; until [ -e /marks/a -a -e /marks/b ]; do sleep 0.1; done; exit' TERM
      echo $$0 >>/marks/order; seq 6000 | sed s/^/$$0/; sleep 9999 & wait
services:
  a: {<<: *pair, command: [a]}
  b: {<<: *pair, command: [b]}
  deaf: {image: "busybox:1", command: sleep 9999, stop_grace_period: 10m, depends_on: [a], deploy: {replicas: 2}}
volumes: {marks: {}}
YAML
must compose up -d
until_text "logs are whole" '^12000$' sh -c "$bin/steppe compose logs | wc -l"
expect "and in order" diff <(seq 6000 | sed s/^/a/) <(compose logs --tail all a | awk '{print $NF}')
expect_text "a long tail is exact" '^5500$' wc -l < <(compose logs --tail 5500 b)
expect_text "and counts for each of several services" '^a6000 b6000$' xargs < <(compose logs -n 1 a b | awk '{print $NF}' | sort)
lacks "a service that is not named is left out" 'crowd/b ' compose logs a deaf
refused "a tail is a number" 'takes a number of lines, or all' compose logs --tail some

expect "independent services restart together" timeout 100 "$bin/steppe" compose restart a b
expect "restart -t ends a long grace period" timeout 100 "$bin/steppe" compose restart -t 1
expect_text "and a dependent's turn comes after its dependency's start" '^true$' query job/crowd/allocations '
  (map(.TaskStates.a.Events // [] | .[] | select(.Type == "Started").Time) | max) as $started
  | map(.TaskStates.deaf.Events // [] | .[] | select(.Type == "Restart Signaled").Time > $started) == [true, true]'
must compose down -v -t 0

cat >compose.yaml <<'YAML'
name: turns
services:
  web:
    image: busybox:1
    command: sleep ${NAP:-9999}
    stop_signal: SIGKILL
    healthcheck: {test: "test -e /tmp/ready", interval: 1s, start_period: 4m}
    deploy: {replicas: 2}
YAML
expect_text "up -d returns when the services have started" '^web .* running' compose up -d
expect_text "and before the verdict" '^running$' query job/turns/deployment .Status
must compose cp compose.yaml web:/tmp/ready
must compose up -d --wait
expect_text "for which --wait waits, also in a later command" '^successful$' query job/turns/deployment .Status
NAP=9998 expect_text "up -d names the replicas that wait for their turn" 'web: the servers replace 1 more' compose up -d
must compose down
sed -i 's/command: .*/command: no-such-program/' compose.yaml
refused "and explains a service that cannot start" 'no-such-program' compose up -d
must compose down

echo 'services: {a: {build: ., privileged: true}, b: {image: "busybox:1", cap_add: [NET_ADMIN], gpus: all}}' >compose.yaml
refused "what no node allows is told before a build" 'nothing was started' compose up
cp "$work/out" said
expect_text "with each need" '^3$' grep -cE 'allow_privileged|net_admin in allow_caps|the device "gpu"' said

must steppe acl policy apply anonymous - <<<'namespace "default" { policy = "read" }'
log_in() { curl -sk -o /dev/null -w '%{http_code} ' "$@" "https://${address[s1]}:4646/v2/"; }
expect_text "the registry asks for a login beside an anonymous policy" '^401 401 200 $' \
  echo "$(log_in)$(log_in -u ci:wrong)$(log_in -u "ci:$(steppe acl token self -t '{{.SecretID}}')")"

mkdir "$work/loop" && cd "$work/loop" || exit 1
echo 'services: {loop: {image: "busybox:1", command: sh -c "exit 7", restart: always}}' >compose.yaml
must steppe compose up -detach
until_text "a service crashes again and again" 'loop .* ([2-9]|[0-9]{2,}) ' steppe compose ps
expect "an unchanged up -d does not wait for it" sh -c "timeout 30 $bin/steppe compose up -d; [ \$? != 124 ]"
end_test
