#!/usr/bin/env bash
# (long) Much data resumes and leaves the servers, instances have their own trees, and projects share a folder on request.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/keepers.sh
form_cluster s1 c1
close_node s1
up() { steppe compose up "$@" </dev/null; }
# project NAME MOUNTS
project() {
  mkdir -p "$work/$1/data"
  cd "$work/$1" || exit 1
  echo first >data/a
  echo "services: {app: {image: busybox:1, command: sleep 9999, stop_signal: SIGKILL, volumes: [$2]}}" >compose.yaml
}

project big ./data:/data
head -c 150M /dev/urandom >data/rows
printf 'name = "small"\nlimit {\nregion = "global"\nregion_limit {\nstorage { content = 100 }\n}\n}\n' >quota.hcl
must steppe quota apply quota.hcl
must steppe namespace apply -quota small default
refused "a quota ends the transfer half-way" 'Sending ./data: 2 files \(150 MiB\)' up
sed -i s/100/1000/ quota.hcl
must steppe quota apply quota.hcl
expect_text "the next up resumes" 'Resumed: 64 MiB' up
expect_text "no job holds the packs afterwards" '^3$' query content 'map(select(.Size > 1e6 and .Jobs == [])) | length'
power_off c1
power_on c1
until_text "the files outlast a power cut" "$(md5sum <data/rows)" in_task big 'md5sum </data/rows'

echo second >data/a
expect_text "an edit sends only itself" 'Sending ./data: 1 file \(7 B\)' up
must steppe job revert big 0
expect_text "a revert leaves the tree" second in_task big 'cat /data/a'
echo first >data/a
must up
expect_text "and the owner can take the edit back" first in_task big 'cat /data/a'

must steppe compose down -yes
must steppe container volume remove -node c1 big.files
# In time, the servers collect the packs and the node drops its own copies.
for pack in $(query content '.[] | select(.Size > 1e6 and .Kind == "artifact").Name'); do must steppe content remove "$pack"; done
must on c1 find /var/lib/steppe -path '*content*' -size +20M -delete
must up -detach
until_text "a lost tree does not start with a part of its files" 'send them again with -seed' events_of big
must up -seed data
expect_text "-seed fills it again" "$(md5sum <data/rows)" in_task big 'md5sum </data/rows'

project many ./data:/data
in_each() { for id in $(live_in many app ID); do steppe alloc exec -i=false -t=false "$id" sh -c "$1"; done | xargs; }
must up -instances 2
# shellcheck disable=SC2016 # the container expands it
must in_each 'echo $NOMAD_ALLOC_INDEX >/data/b'
echo second >data/a
must up -instances 2
expect_text "instances on one node have their own trees" '^second 0 second 1$' in_each 'cat /data/*'

project converted .:/app
steppe compose convert >job.hcl
must steppe job run job.hcl
expect_text "job run sends the files of a converted project" first in_task converted 'cat /app/data/a'

project writer /opt/media:/media
must up -host-paths namespace
must in_task writer 'mkdir /media/films; echo film >/media/films/one'
open_node s1
project reader /opt/media/films:/films:ro
must up -host-paths namespace -share-folders
expect_text "a second project reads the first one's folder" '^film$' in_task reader 'cat /films/one'
expect_text "and does not delete it" 'Other projects have them too' steppe compose down -binds -yes

project fleet ./data:/data
must steppe acl policy apply team - <<<'namespace "default" { policy = "write" }'
token=$(steppe acl token create -name team -policy team -t '{{.SecretID}}')
must up -every-node -token "$token"
echo second >data/a
expect "a team's token sends changes" up -every-node -token "$token"
in_fleet() { for id in $(live fleet ID); do steppe alloc exec -i=false -t=false "$id" cat /data/a; done | xargs; }
until_text "to every node" '^second second$' in_fleet
end_test
