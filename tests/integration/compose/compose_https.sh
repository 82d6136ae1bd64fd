#!/usr/bin/env bash
# (long) A Compose project with a built image, a migration, PostgreSQL and Redis answers by HTTPS, in two namespaces.
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
images='busybox postgres redis'
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/keepers.sh
form_cluster s1 s2 s3
use_stand_in_docker
start_authority
point_names "${address[s1]}" default.example.org staging.example.org
for space in steppe staging; do must steppe namespace apply $space; done

expect_text "the ingress starts" "runs on node s1. Point your names to ${address[s1]}" enable_ingress s1

# Both projects run on one node, where they could reach each other most easily.
close_node s1
close_node s3
expect_text "up ends with the address" '^https://default.example.org$' shop default up
must shop default up -dry-run
cp "$work/must.out" up.out
expect "a dry run says what is uploaded" grep -q 'compose.yaml:22: .*./migrate.sql is uploaded' up.out
expect "and what becomes a volume" grep -q './cache is kept in the volume shop.files' up.out
expect_text "the page has a trusted certificate, the migration's row and a counter" '^version=one notes=default visits=1$' \
  visit default.example.org
expect_text "HTTP is redirected" '^Location: https://default.example.org/' curl -sI http://default.example.org
expect_text "ps shows the migration as done" '^migrate .* completed' shop default ps
expect_text "logs has one service's output" 'ready to accept connections' shop default logs db
lacks "the password is not in the job" sesame api job/shop -f
lacks "nor in its source" sesame api 'job/shop/submission?version=0' -f

expect_text "the same file runs in a second namespace" '^https://staging.example.org$' shop staging up
expect_text "with a database and a cache of its own" '^version=one notes=staging visits=1$' visit staging.example.org
for pair in 'default staging' 'staging default'; do
  read -r one other <<<"$pair"
  database=$(in_shop "$other" web 'nslookup -type=a db' | grep -oE '[0-9]+(\.[0-9]+){3}' | tail -n 1)
  expect "$other reaches its database by address" in_shop "$other" web "nc -w 5 $database 5432 -e true"
  expect_text "$one does not" 'timed out|refused' in_shop "$one" web "nc -w 1 $database 5432 -e true"
done
expect_text "the database has no port of the node" refused busybox nc -w 1 "${address[s2]}" 5432 -e true

expect_text "a second up changes nothing" 'Nothing has changed' shop default up
before=$(shop_runs default db ID; shop_runs default cache ID)
echo two >shop/web/version
while [ ! -e updated ]; do visit default.example.org -X POST -d note -o /dev/null -w '%{http_code}\n'; done >answers 2>&1 &
visitor=$!
expect "a new web image is deployed" shop default up
touch updated
wait $visitor
expect_text "none of $(wc -l <answers) requests has failed meanwhile" '^200$' paste -sd ' ' <(sort -u answers)
expect_text "the page has the new version" '^version=two notes=default ' visit default.example.org
expect "the database and the cache have kept running" test "$before" = "$(shop_runs default db ID; shop_runs default cache ID)"

open_node s1
first=$(query 'job/ingress/allocations?namespace=steppe' '.[0].ID')
expect "a setting of the ingress changes, and the others stay" steppe ingress enable -email ops@example.org
expect "that has replaced it" test "$first" != "$(query 'job/ingress/allocations?namespace=steppe' 'max_by(.CreateIndex).ID')"
until_text "the page answers again" '^version=two' visit default.example.org
expect_text "each name has got one certificate" '^2$' certificates_issued
end_test
