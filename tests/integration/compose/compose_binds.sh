#!/usr/bin/env bash
# Binds outlast other checkouts, conflicts and a collection, and absolute paths need no permission of the node.
. "$(dirname "$0")/../lib/site.sh"
add_host s1
sed -i 's/volumes { enabled = true }/volumes { enabled = false }/' s1/config/site.hcl
enroll s1 init
eval "$(steppe_on s1 context env)"
talk_to s1
await node_is s1 ready
up() { steppe compose up "$@" </dev/null; }
shows() { expect_text "$1" "^$2$" in_task shop "echo \$($3)"; }

mkdir -p shop/{data,conf} pipeline/shop media
echo first | tee shop/data/{a,gone} shop/conf/c >media/film
tee pipeline/shop/compose.yaml >shop/compose.yaml <<YAML
services:
  app:
    image: busybox:1
    command: sleep 9999
    stop_signal: SIGKILL
    volumes: [./data:/data, ./conf:/conf:ro, $work/media:/media, /etc/localtime:/zone:ro, /var/run/docker.sock:/docker.sock,
      /dev/shm:/dev/shm]
YAML
chown 33:44 shop/conf/c
chmod 4710 shop/conf/c shop/data/a
cd shop || exit 1
refused "the owner must choose whether an absolute folder's files come along" 'give -seed .* or -no-seed' up
echo 'services: {app: {image: busybox:1, volumes: [/var/log:/logs]}}' >system.yaml
refused "a system path is refused" 'enabled = true }, for its path /var/log' up -f system.yaml
echo 'services: {app: {image: busybox:1, volumes: [/opt/none:/x]}}' >absolute.yaml
expect_text "also on every node, a folder is the namespace's" 'storage of the namespace' up -f absolute.yaml -p new -every-node -dry-run
refused "a flag must name a bind" 'takes a bind' up -seed ./typo
expect_text "up says what the folder becomes" 'media becomes storage of the namespace' up -seed "$work/media"
cp "$work/out" said
expect_text "and counts no folder as a file" 'Sending ./data: 2 files' cat said
shows "all binds have their files" 'first first first TZif' 'cat /data/a /conf/c /media/film; head -c 4 /zone'
shows "and their owners and modes, but no set-id bit" '33:44 710 0:0 710' 'stat -c "%u:%g %a" /conf/c /data/a'
expect "/dev/shm is larger than the usual 64 MiB" in_task shop 'head -c 70000000 /dev/zero >/dev/shm/x && rm /dev/shm/x'
must in_task shop 'echo theirs | tee /data/a >/media/film'
expect_text "the host's folder is untouched" first cat "$work/media/film"
docker_api() { on s1 sh -c "cd /var/lib/steppe/alloc/$(live shop ID)/app/private && curl -s --unix-socket docker.sock $*"; }
until_text "the socket lists the service" '"/app-' docker_api http://localhost/containers/json
expect_text "and creates nothing" ' 403 ' docker_api -i -XPOST http://localhost/containers/create
refused "a second project needs a flag for the folder" 'project shop has the folder.*-share-folders' up -p second

first=$(live shop ID)
expect "a checkout without the files deploys" up -f ../pipeline/shop/compose.yaml
expect_text "and replaces nothing" "^$first$" live shop ID

for text in second first; do
  echo $text >data/gone
  expect_text "run gets a changed file, also one that is changed back" "^$text$" steppe compose run -T app cat /data/gone </dev/null
done
version=$(query job/shop .Version)
must steppe compose run -T app true </dev/null
expect_text "and without a change makes no version" "^$version$" query job/shop .Version
expect_text "none has replaced the service" "^$first$" live shop ID

sed 's|\./data:|./store:|' compose.yaml >renamed.yaml
expect_text "a renamed bind is a loss" 'wrote to ./data is no longer mounted.*volume export shop.files' up -f renamed.yaml -dry-run
sed 's|\./data:|.:|' compose.yaml >wider.yaml
lacks "a wider one is none" 'takes away' up -f wider.yaml -dry-run

echo mine | tee data/a >data/b
rm data/gone
refused "a conflict is named" 'data has got none of your changes on node s1: conflict.* a$' up
shows "and stops the whole bind" 'theirs first' 'cat /data/*'
refused "the next up names it again" conflict up
refused "also with -d" conflict up -d
refused "run names it too" 'conflict.* a$' steppe compose run -T --rm app touch /data/ran </dev/null
cp "$work/out" said
expect_text "with a warning about databases" 'Do not overwrite a database' cat said
expect "and does not run its command" in_task shop 'test ! -e /data/ran'

expect_text "down -v keeps the binds" 'keep their files' steppe compose down -v -yes
must steppe system gc
sed -i 's/enabled = false/enabled = true/' "$work/s1/config/site.hcl"
stop_agent_on s1
start_agent_on s1
until_text "the node now allows host paths" '^true$' eval 'query "node/$(node_id s1)" ".Attributes[\"driver.docker.volumes.enabled\"]"'
for shape in -instances=1 -every-node; do
  expect_text "a new project with $shape gets the node's paths" 'for its path /opt/none' up -f absolute.yaml -p new $shape -dry-run
done
expect "flags settle the conflict" up -overwrite ./data -delete data
shows "and the folder is still the namespace's" 'mine mine theirs' 'cat /data/* /media/film'

must in_task shop 'echo theirs >/data/a'
echo dropped | tee data/a >data/new
expect_text "-keep says how to deliver what it drops" 'edit it and give -overwrite ./data' up -keep data
echo edited >data/new
must up -overwrite data
shows "which leaves the service's file" 'theirs edited' 'cat /data/a /data/new'

must in_task shop "ln -s $work/media /data/link"
sed -i 's|volumes: \[|&./data/link:/link, |' compose.yaml
must up -detach
until_text "a service's link is not mounted" 'a symlink is in the way' events_of shop

expect "down -binds deletes them" steppe compose down -binds -yes
lacks "from the node" 'shop.files|folder.at' steppe container volume list -node s1

mkdir ../whole
cd ../whole || exit 1
echo WORD=sesame >.env
touch key
chmod 640 key
chown 7:8 key
for bind in .:/all .:/all:ro; do
  echo "{secrets: {key: {file: key}}, services: {app: {image: busybox:1, command: sleep 9999, stop_signal: SIGKILL,
    secrets: [key], volumes: ['$bind']}}}" >compose.yaml
  must up -yes
  expect_text "$bind leaves .env out" '^compose.yaml key$' in_task whole 'echo $(ls -A /all)'
done
expect_text "a secret has its file's owner and mode" '^7:8 640$' in_task whole 'stat -c "%u:%g %a" /run/secrets/key'
end_test
