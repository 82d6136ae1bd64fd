#!/usr/bin/env bash
# A cluster is rebuilt from tests/data/backups-2, with Compose projects of releases 0.2.0 and 0.3.0 and what a folder has stored.
. "$(dirname "$0")/../lib/restic.sh"
cp -r /src/tests/data/backups-2/. .
chmod -R u=rwX,go=rX site # A seed records modes, and those of a checkout follow its umask.
server_settings=$short_heartbeats add_host s2
must on s2 cp -r target /srv/
must rebuild_on s2 -secret secret -old-cluster-is-gone /srv/target
eval "$(steppe_on s2 context env)"
talk_to s2
await node_is s2 ready

expect_text "so is the row of a copy, with its lease" '^c1 20' query job/leased/standby '.Standbys[0] | "\(.NodeName) \(.LeasedUntil)"'
expect_text "the old project keeps its job" '^true null$' query job/old '"\(.Meta.steppe_compose) \(.Meta.steppe_life_cycle)"'
expect_text "and the new one too" '^docker$' query job/shop .Meta.steppe_life_cycle

expect "their data is restored" steppe backup restore -all
until_text "a bind with a volume of its own" '^first$' in_group old db 'cat /data/note'
until_text "a named volume" '^second$' in_group shop db 'cat /data/note'
until_text "and the tree of binds, from the same backup" '^written$' in_group shop web 'cat /data/note'

# The plan has only a setting and the project's restarts. It would also name a file or a receipt that seemed to have changed.
refused "the earlier release's saved plan is not trusted" 'make a new plan' steppe cluster apply -plan site.plan site
expect_text "a new plan has that setting, and the project" 'Plan: 0 to create, 2 to change, 0 to remove' steppe cluster apply site
cp out applied
expect "in which it names the services that are no longer restarted" grep -q 'no longer restarted.*: db, web' applied
no_match "and replaces no task" -E '[+-] +Task: ' applied
expect_text "which takes effect" 'kept-pulls +2GiB' steppe cluster settings

echo edited >site/compose/shop/pages/index
must steppe compose up -f site/compose/shop/compose.yaml
until_text "the tree knows which files it was sent" '^edited written$' in_group shop web 'cat /data/index /data/note | xargs'
must steppe compose up -f old/compose.yaml
until_text "the old project's file still leads to its data" '^first$' in_group old db 'cat /data/note'
end_test
