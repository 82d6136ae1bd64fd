#!/usr/bin/env bash
# Groups that stay together: one node, names on any port, closed to others, in order, and each updated alone.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
client_settings='reboot_wait = "2s"' form_cluster s1 c1

# shop NAME [WEB-VERSION] [MIGRATION]: the database is slow to start. Each start leaves a line in the shared volume.
shop() {
  local once='restart { attempts = 0 }
    reschedule {
      attempts  = 0
      unlimited = false
    }'
  cat <<HCL
job "shop" {
  $(meta together=true)
  update { min_healthy_time = "1s" }
  $(member db "sleep 2; echo db >>/data/starts; $(serve "$1-db")" "$(meta 'aliases=postgres, back:store' networks=back)" \
    "$(meta 'healthcheck=["CMD-SHELL", "wget -qO- 127.0.0.1"]' healthcheck_interval=1s)" "$(named_volume shop_data)")
  $(member cache "$(serve cache)" "$(meta networks=front)")
  $(member migrate "wget -qO- db && echo migrate >>/data/starts && ${3:-true}" "$(meta once=true after=db:healthy networks=back)
    $once" '' "$(named_volume shop_data)")
  $(ports='port "http" { to = 80 }' member web "echo web >>/data/starts; httpd -p 81 -h /tmp; $(serve "web-${2:-1}")" \
    "$(meta 'after=migrate:completed, cache, absent:optional' 'networks=front, back')" '' "$(named_volume shop_data)")
}
HCL
}
run_shop() { shop "$@" | steppe job run -; }
fetch() { in_group "$1" "$2" "timeout ${4:-10} wget -qO- $3"; }
starts() { in_group shop db 'cat /data/starts' | xargs; }
address_of() { query "allocation/$(live_in shop "$1" ID)" .NetworkStatus.Address; }

close_node s1
expect "the job deploys" run_shop production
expect "on one node" runs_on shop c1 c1 c1 c1
expect_text "in order, on a shared volume" '^db migrate web$' starts
expect_text "the wait was shown" 'Waiting for group db to be healthy' events_of shop
expect_text "a group reaches another by its name" '^production-db$' fetch shop web db
expect_text "and by its aliases" '^production-db production-db$' in_group shop web 'echo $(wget -qO- POSTGRES) $(wget -qO- store)'
expect_text "two groups have port 80" '^cache$' fetch shop web cache
expect_text "any port is open among them" '^web-1$' fetch shop db web:81
expect "groups without a common network do not resolve each other" not fetch shop cache db 1
expect "nor reach each other" not fetch shop cache "$(address_of db)" 1
expect "health is clean" test -z "$(conditions_of shop)"

keeper other '' 'network { mode = "bridge" }'
must steppe namespace apply staging
NOMAD_NAMESPACE=staging expect "the same job runs beside it in another namespace" run_shop staging
await runs_on other c1
port=$(query "allocation/$(live_in shop web ID)" '.AllocatedResources.Shared.Ports[0].Value')
database=$(address_of db)
NOMAD_NAMESPACE=staging expect_text "each has its own database" '^staging-db$' fetch shop web db
NOMAD_NAMESPACE=staging expect "and does not reach the other's" not fetch shop web "$database" 1
expect "another job does not reach it" not in_task other "timeout 1 wget -qO- $database"
expect "nor does the host" not on c1 curl -sm 1 "$database"
expect "nor an unpublished port of the web server" not in_task other "timeout 1 wget -qO- $(address_of web):81"
expect_text "a published port answers from outside" '^web-1$' curl -sm 10 "${address[c1]}:$port"
expect_text "and from another job" '^web-1$' in_task other "wget -qO- ${address[c1]}:$port"
NOMAD_NAMESPACE=staging must steppe job stop -detach shop

open_node s1
db=$(live_in shop db ID) web=$(address_of web)
expect "a new version of one group deploys" run_shop production 2
expect "the database has run on" test "$(live_in shop db ID)" = "$db"
expect "the new group is beside it, at the same address" test "$(live_in shop web NodeName) $(address_of web)" = "c1 $web"
expect_text "the migration has run once for this version, before it" '^db migrate web migrate web$' starts
expect "an unchanged job is accepted" run_shop production 2

expect "a failed migration fails the deployment" not run_shop production 3 false
expect_text "and the old web server goes on" '^web-2$' fetch shop db web
expect "the next version deploys" run_shop production 3
before=$(starts)

stop_agent_on c1 KILL
expect_text "names and filters outlast the agent" '^production-db$' \
  on c1 sh -c "nsenter -t \$(pgrep -of 'httpd -p 8[1]') -n -m wget -qO- db"
start_agent_on c1
until_text "and its successor" '^production-db$' fetch shop web db
expect "which keeps others out" not in_task other "timeout 1 wget -qO- $database"
expect_text "and runs nothing again" "^$before\$" starts

must in_group shop db 'sync -f /data'
power_off s1 c1
power_on c1
until_text "after a reboot without servers the order holds, and the migration is not repeated" "^$before db web\$" \
  on c1 xargs -a /var/lib/steppe/containers/volumes/default/shop_data/starts
end_test
