#!/usr/bin/env bash
# (long) Projects and the ingress of releases 0.2.0 and 0.3.0 keep running, and `up` carries a project over with all its data.
# shellcheck disable=SC2016 # tasks expand their own variables
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/previous_release.sh
for commit in d5656ca0 8d28505e; do unpack_release $commit; done
release_2=$work/d5656ca0/usr/bin/steppe release_3=$work/8d28505e/usr/bin/steppe
for host in s1 c1; do program[$host]=$release_2; done
steppe() { "${program[s1]}" "$@" </dev/null; }
switch_to() {
  stop_agent_on s1
  program[s1]=$1
  start_agent_on s1
  await in_task on-s1 true
}
# up PROJECT [FLAG...]
up() { steppe compose up -f "$work/$1/compose.yaml" "${@:2}"; }
# project NAME MOUNTS [MORE-KEYS]: its service "app" has ./conf/a, and runs $script.
project() {
  mkdir -p "$1/conf"
  echo local >"$1/conf/a"
  printf 'services:\n  app: {image: "busybox:1", command: [sh, -c, "%s"], volumes: [%s], %s}\n' \
    "${script:-trap exit TERM; sleep 9999 & wait}" "$2" "${3:-}" >"$1/compose.yaml"
}
shows() { expect_text "$1" "^$3$" in_group "$2" app "echo \$($4)"; }
state_of() { echo "$(live "$1" ID) $(query "job/$1" .Version)"; }
form_cluster s1 c1
use_stand_in_docker

# ---- Release 0.2.0 ----

mkdir image
printf 'FROM busybox:1\nVOLUME /a/deep/one /data /z\n' >image/Dockerfile
cat >image/compose.yaml <<'YAML'
services:
  db: {build: ., command: httpd -f -h /z, stop_signal: SIGKILL, volumes: [./data:/data], labels: {steppe.https: "import:80"}}
YAML
for host in c1 s1; do
  close_node s1
  close_node c1
  open_node $host
  must up image -p "on-$host"
  must in_task "on-$host" 'echo deep >/a/deep/one/rows; echo z >/z/index.html; sync -f /z'
done
must steppe namespace apply steppe
push_caddy
must steppe ingress enable -detach -image steppe.internal/caddy:1 -acme-directory "https://$gateway:14000/dir"

script="trap 'echo last >/etc/app/at-exit; exit' TERM; sleep 9999 & wait" \
  project shop './data:/data, ./conf:/etc/app, ./one.conf:/etc/one.conf, named:/named, /srv/shop:/host'
cat >>shop/compose.yaml <<'YAML'
  migrate: {image: "busybox:1", command: "true", x-steppe: {once: true}}
  tool:
    build: .
    command: httpd -f -h /tmp
    stop_signal: SIGKILL
    labels:
      traefik.enable: "true"
      traefik.http.routers.tool.rule: Host(`tool.test`)
volumes: {named: {}}
YAML
printf 'FROM busybox:1\nEXPOSE 80\n' >shop/Dockerfile
mkdir shop/data
echo local | tee shop/data/local shop/conf/{edited,deleted,dropped,owners} >shop/one.conf
must up shop
must in_group shop app 'for place in data named host; do echo $place >/$place/rows; done
  cd /etc/app; echo theirs | tee edited >../one.conf; rm deleted; mkdir keys; echo key >keys/k; chown 7:8 keys/k; chmod 600 keys/k; ln -s a link'

project collected './data:/data, /srv/collected:/host'
project replicas ./conf:/etc/app 'scale: 2'
script="trap 'echo last >/etc/app/at-exit; sleep 3; exit' TERM; sleep 9999 & wait"
for name in importing stopping stopped; do project $name './conf:/etc/app, ./one.conf:/etc/one.conf'; done
script=
for name in importing stopping stopped; do
  echo local >$name/one.conf
  must up $name
  must in_task $name 'cd /etc/app; echo key | tee k >../one.conf; chown 7:8 k; chmod 600 k; ln -s a link; sync -f /local'
done
for name in applied mixed; do project $name ./conf:/etc/app; done
for name in collected replicas applied mixed; do must up $name; done
must in_task collected 'echo data >/data/rows; echo host >/host/rows'
for name in applied mixed; do must in_task $name 'echo key >/etc/app/key'; done
for id in $(live replicas ID); do must steppe alloc exec -i=false -t=false "$id" sh -c "echo $id >/etc/app/id"; done
must steppe compose down -p collected
await eval 'steppe system gc; ! steppe job status collected'
first=$(state_of shop)

# ---- This release ----

power_off c1
program[c1]=$bin/steppe
switch_to "$bin/steppe"
power_on c1
rows() { in_task "$1" 'cat /a/deep/one/rows /z/index.html' | xargs; }
until_text "a node that boots into this release keeps the rows of an image's VOLUME" '^deep z$' rows on-c1
until_text "a running service gets a home for them" 'on-s1_db_at_a.deep.one' steppe job status on-s1
must in_task on-s1 'echo later >>/a/deep/one/rows; touch /tmp/first'
must steppe alloc restart "$(live on-s1 ID)"
await in_task on-s1 'test ! -e /tmp/first'
expect_text "and keeps them at a restart" '^deep later z$' rows on-s1

visit_import() { curl -sSk -m 5 --resolve "import:443:${address[s1]}" https://import/; }
until_text "the old ingress serves a name that is a word of the Caddyfile" '^z$' visit_import
until_text "and says so" 'https://import .* served' steppe ingress status
expect "enable takes a setting without -replace" steppe ingress enable -email ops@example.org
expect_text "and renews the job" 'caddy.sh' steppe job inspect -namespace steppe ingress
until_text "which serves the name" '^z$' visit_import

expect_text "a dry run says what up would do" 'replaces all its services' up shop -dry-run
refused "a part of the project is not carried over" 'once without naming a service' up shop app
expect_text "the web UI refuses to lose what was written" 'would be lost: run .steppe compose up' api compose/convert -d \
  "$(jq -n --argjson job "$(api job/applied)" --rawfile text applied/compose.yaml '{Name: "applied", Compose: $text, Job: $job}')"
expect_text "the old job runs on" "^$first$" state_of shop
services() { query job/shop/allocations 'map(select(.TaskGroup == ("app", "migrate")).ID) | sort | join(" ")'; }
first=$(services)
expect_text "also beside a one-off container" '^ran$' steppe compose run -f shop/compose.yaml -T --no-deps --rm tool echo ran
expect_text "which replaces nothing" "^$first$" services

echo mine >shop/conf/owners
rm shop/conf/dropped
expect "up carries the project over without a terminal" up shop
expect_text "to Docker's behaviour" '^docker$' query job/shop .Meta.steppe_life_cycle
keeps_all() {
  shows "$1, the volumes have their rows, and no local files" shop 'data named host' 'cat /data/* /named/* /host/*'
  shows "the binds have what the service wrote, up to its end" shop 'theirs theirs key last local' \
    'cd /etc/app; cat edited ../one.conf keys/k at-exit link'
  shows "with its owners and deletions" shop '7:8:600 a at-exit edited keys link owners' 'cd /etc/app; stat -c %u:%g:%a keys/k; ls'
}
keeps_all "then"
shows "and the owner's change" shop mine 'cat /etc/app/owners'
lacks "a rule that was not served has no route" tool.test steppe ingress status
echo again >shop/conf/owners
expect "a later up merges" up shop
keeps_all "after that"
lacks "and publishes nothing either" tool.test steppe ingress status
must steppe job stop -purge shop
must up shop app
keeps_all "after a purge"

# interrupt_up PROJECT CONDITION: kills its `up` when the condition holds.
interrupt_up() {
  "$bin/steppe" compose up -f "$1/compose.yaml" </dev/null >"$1.out" 2>&1 &
  local command=$!
  await_interval=0.005 await eval "$2"
  kill -KILL $command
  wait $command
}
echo 'namespace "default" { policy = "write" }' >deploy.hcl
must steppe acl policy apply deploy deploy.hcl
token=$(steppe acl token create -policy deploy -t '{{.SecretID}}')
interrupt_up importing 'steppe container volume list -node s1 | grep -q importing.files'
interrupt_up stopping 'grep -q Stopping stopping.out'
interrupt_up stopped 'in_task stopped "test -e /etc/app/at-exit"'
await eval '[ "$(query job/stopped/allocations ".[0].ClientStatus")" = complete ]'
for name in importing stopping stopped; do
  NOMAD_TOKEN=$token expect "$name: an interrupted up goes on, with a deployer's token" up $name
  shows "and has all writes, with their owners" $name 'key key last local 7:8:600' \
    'cd /etc/app; cat k ../one.conf at-exit link; stat -c %u:%g:%a k'
done

expect "a project whose job was collected starts" up collected
shows "on its rows" collected 'data host' 'cat /data/* /host/*'

first=$(state_of replicas)
refused "up stops if two replicas differ" 'changed ./conf/id differently.*-overwrite ./conf' up replicas
expect_text "and changes nothing" "^$first$" state_of replicas
expect "-overwrite gives their files up" up replicas -overwrite ./conf
shows "for the owner's" replicas a 'ls /etc/app'

mkdir -p site/compose
cp -r applied site/compose/
echo 'folder { name = "site" }' >site/cluster.hcl
expect "cluster apply carries a project over too" steppe cluster apply -adopt site
until_text "with what it wrote" '^local key$' in_task applied 'echo $(cat /etc/app/*)'

# ---- Release 0.3.0, as after going back ----

project new ./conf:/etc/app 'restart: always'
must up new
first=$(state_of new)
switch_to "$release_3"
expect "release 0.3.0 deploys this release's project" up new
expect_text "and changes nothing" "^$first$" state_of new
expect "this release's command carries a project over in its cluster" "$bin/steppe" compose up -f mixed/compose.yaml </dev/null
shows "with what it wrote" mixed 'local key' 'cat /etc/app/*'

mkdir -p third/data
cp shop/Dockerfile third/
cat >third/compose.yaml <<'YAML'
services:
  seed: {image: "busybox:1", command: [sh, -c, "echo row >>/data/rows"], volumes: [./data:/data]}
  app:
    build: .
    command: httpd -f -h /data
    restart: always
    stop_signal: SIGKILL
    volumes: [./data:/data]
    depends_on: {seed: {condition: service_completed_successfully}}
    labels: {traefik.http.routers.third.rule: Host(`third.test`)}
YAML
must up third
first=$(state_of third)
switch_to "$bin/steppe"
expect "this release deploys a project of release 0.3.0" up third
expect_text "and changes nothing" "^$first$" state_of third
until_text "its route is served as before" '^row$' curl -sSk -m 5 --resolve "third.test:443:${address[s1]}" https://third.test/rows
end_test
