#!/usr/bin/env bash
# (long) WordPress with MariaDB moves from Docker by the guide's steps, and survives an update, a failover and a restore.
if [ $$ != 1 ] && [ "$(id -u)" = 0 ]; then
  PYTHONDONTWRITEBYTECODE=1 /src/tools/stand_ins/wordpress.py || exit 1
  /src/tools/stand_ins/debian.py /cache/stand-ins/restic restic || exit 1
fi
. "$(dirname "$0")/../lib/site_docker.sh"
. /src/tests/integration/lib/keepers.sh
mount --bind /cache/stand-ins/restic/usr/bin /usr/local/bin
ln -s "$bin/steppe" "$work/path"
mount -t tmpfs tmpfs /var/tmp
server_settings=$short_heartbeats form_cluster s1 c1 c2
close_node s1
add_host c3
start_docker_on c3

mkdir backups blog
cd blog || exit 1
echo PASSWORD=made-up-for-this-test >.env
cat >compose.yaml <<'YAML'
x-steppe: {standby_pause: 30s}
services:
  db:
    image: mariadb:11
    restart: always
    environment: {MARIADB_DATABASE: blog, MARIADB_USER: blog, MARIADB_PASSWORD: $PASSWORD, ROUND: first}
    volumes: [db:/var/lib/mysql]
  wordpress:
    image: wordpress:6
    restart: always
    depends_on: [db]
    ports: ["8080:80"]
    environment:
      {WORDPRESS_DB_HOST: db, WORDPRESS_DB_NAME: blog, WORDPRESS_DB_USER: blog, WORDPRESS_DB_PASSWORD: $PASSWORD, ROUND: first}
    volumes: [./html:/var/www/html]
volumes: {db: {}}
YAML

# These ask the host that $serving names.
blog() { curl -fsS -m 60 --connect-to "::${address[$serving]}:8080" "http://localhost/$1" "${@:2}"; }
# publish WORD: a post of that title, with an upload that has the word.
publish() {
  python3 - "http://${address[$serving]}:8080/xmlrpc.php" "$1" <<'PYTHON'
import sys, xmlrpc.client
site, word, login = xmlrpc.client.ServerProxy(sys.argv[1]).wp, sys.argv[2], (1, "owner", "sesame")
site.uploadFile(*login, {"name": word + ".txt", "type": "text/plain", "bits": word.encode() + b"\n"})
site.newPost(*login, {"post_title": word, "post_status": "publish"})
PYTHON
}
posts_and_uploads() {
  local url
  {
    blog '?rest_route=/wp/v2/posts&orderby=id&order=asc' | jq -r '.[1:][].title.rendered'
    echo /
    for url in $(blog '?rest_route=/wp/v2/media&orderby=id&order=asc' | jq -r '.[].source_url'); do blog "${url#http://*/}"; done
  } | xargs
}
has() { until_text "$1" "^$2 / $2$" posts_and_uploads; }

serving=c3
must docker compose up -d
await blog wp-admin/install.php
must blog 'wp-admin/install.php?step=2' \
  -d 'weblog_title=Blog&user_name=owner&admin_password=sesame&admin_password2=sesame&pw_weak=1&admin_email=owner@example.org'
must publish docker
has "the blog runs under Docker" docker

steps=$(sed -n '/^## Move from Docker/,/^## /s/^    //p' /src/docs/compose.md)
expect "the guide's steps work" on c3 bash -ec "cd blog; $steps"
serving=c1
has "it has moved with its post and its upload" docker
expect "it takes new ones" publish moved

sed -i 's/ROUND: first/ROUND: second/' compose.yaml
echo 'User-agent: *' >html/robots.txt
expect_text "an update sends only the owner's new file" 'Sending ./html: 1 file ' steppe compose up
has "and keeps all" 'docker moved'
expect_text "the file is served" User-agent blog robots.txt

must publish copied
until_text "it has a standby copy" 'to node c2' steppe job home copy blog
power_off c1
await node_is c1 down
expect "it fails over" steppe job home failover -yes blog
serving=c2
has "with all posts and uploads" 'docker moved copied'

must steppe backup setup -no-sample "$work/backups"
must steppe backup run blog
must publish mistake
must steppe compose exec -T wordpress rm -r /var/www/html/wp-content/uploads
expect "its backup is restored" steppe backup restore -overwrite blog
has "with the posts and uploads of that moment" 'docker moved copied'
expect "up from the old folder finds no conflict" steppe compose up
has "and takes nothing back" 'docker moved copied'
end_test
