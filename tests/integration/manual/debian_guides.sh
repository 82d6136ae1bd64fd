#!/usr/bin/env bash
# (long) (host) On Debian 12, a user with sudo installs, serves a project by HTTPS, loses all hosts, rebuilds and uninstalls.
# shellcheck disable=SC2034 # the libraries read these variables
. "$(dirname "$0")/../lib/on_debian.sh"
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
images="busybox postgres redis" with_s3=1
. /src/tests/integration/lib/restic.sh
. /src/tests/integration/lib/manual.sh
. /src/tests/integration/lib/content.sh
start_authority
start_s3

# The mirror is the hosts' only setting.
site_settings=$work/mirror.hcl
cat >mirror.hcl <<HCL
plugin "docker" {
  config {
    registry "docker.io" {
      mirrors      = ["http://$gateway:5000"]
      mirrors_only = true
    }
  }
}
HCL
administer() { unset "${!NOMAD_@}"; eval "$(steppe_on "$1" context env)"; talk_to "$1"; }
client_token() { grep -o 'steppe1-client-.*' example.out; }
notes() { curl -fsS -m 5 "http://$(query 'service/notes?provider=all' '.[0] | "\(.Address):\(.Port)"')/"; }
foreign_files() { on "$1" find /home/reader -uid 0; }

# Getting started.
add_host s1
add_host c1
expect_text "the reader is an ordinary user of Debian 12" '^1000 12\.' as_reader s1 'echo $UID $(</etc/debian_version)'
example getting-started 'cluster init' ''
host=c1 example getting-started 'cluster join' '' TOKEN "$(client_token)"
administer s1
tries=60 example getting-started 'node status' ''
expect "the agent is a service that starts at boot" on c1 sh -c 'systemctl is-active steppe && systemctl is-enabled steppe'

close_node c1
example getting-started 'hello.nomad.hcl' ''
open_node c1
close_node s1
example getting-started 'notes.nomad.hcl' ''
until_text "the page has the row" hello notes
open_node s1
example getting-started '-authenticate' ''

host=c1 example upgrading 'apt install' 'Unpacking steppe' 'apt install' 'apt install --reinstall'
await answers c1
lacks "the database has outlasted the upgrade" 'Terminated|Restarting' events_of notes

must as_reader c1 'sudo apt purge steppe'
lacks "without leave, apt stops the tasks" 'steppe|postgres' on c1 ps -eo comm
host=c1 example getting-started 'apt install' ''
expect_text "another installation does not start by itself" '^disabled' on c1 systemctl is-enabled steppe
must as_reader c1 'sudo systemctl enable --now steppe'
until_text "the host is still a member, with its data" hello notes

# HTTPS, as the reference says for a site without the internet.
use_stand_in_docker
must steppe namespace apply steppe
push_caddy
docker save -- caddy:1 >caddy.tar
point_names "${address[s1]}" shop.example.org
close_node c1
example reference-ingress 'caddy.tar' '' enable "enable -acme-directory https://$gateway:14000/dir -acme-ca pebble.pem"
example https '-email' ''

# The Compose guide's file, with the HTTPS guide's label. Debian's podman builds the application, without root.
mkdir -p shop/web
block compose 'build: ./web' >shop/compose.yaml
block https 'labels:' | sed 's/^/    /' | sed -i '/^  web:/r /dev/stdin' shop/compose.yaml
echo POSTGRES_PASSWORD=sesame >shop/.env
cp /bin/busybox shop/web/
echo 'the shop' >shop/web/index.html
install /dev/stdin shop/web/rake <<<$'#!/bin/busybox sh\nexec busybox nc -w 30 db 5432 -e /bin/busybox true'
cat >shop/web/Dockerfile <<'END'
FROM scratch
COPY busybox rake /bin/
COPY index.html /www/
STOPSIGNAL SIGKILL
CMD ["/bin/busybox", "httpd", "-f", "-p", "8000", "-h", "/www"]
END
chown -R 1000:1000 shop
refused "without a builder, up says what to install" 'neither docker nor podman' as_reader s1 'cd shop; steppe compose up'
reader_installs s1 podman
folder=shop example compose 'steppe compose up' '^https://shop.example.org' ' s2 ' ' s1 '
until_text "the project answers by HTTPS" '^the shop$' visit shop.example.org
example https 'ingress status' shop.example.org
open_node c1

example https '-floating-address' 10.96.0.100
point_names 10.96.0.100 shop.example.org
until_text "and on the floating address" '^the shop$' visit shop.example.org

# Backups.
s3_example=(https://s3.example.org "$s3_endpoint")
example backups 'backup setup' steppe-backup- "${s3_example[@]}" \
  ID=... "ID=$AWS_ACCESS_KEY_ID" KEY=... "KEY=$AWS_SECRET_ACCESS_KEY"
grep -oE 'steppe-backup-[0-9a-f]{64}' example.out >SECRET
example backups 'backup verify' ''

must in_group notes db "psql -U postgres -c \"update notes set note = 'mistake'\""
until_text "the row is overwritten by mistake" mistake notes
example backups '-overwrite' '' ID "$(steppe backup list notes | awk '/ files$/ { print $1; exit }')"
until_text "an earlier backup brings it back" hello notes

# A standby copy soon follows a restore. The next restore is refused if that copy is newer than the backup.
await steppe job home copy notes
must steppe backup run notes
power_off c1
await node_is c1 down
example backups 'restore notes' ''
until_text "the row outlasts its host" hello notes
must as_reader s1 'steppe backup run'

# The folder gets a job that no backup has.
sed 's/"hello"/"web"/; s/8000/8001/' hello.nomad.hcl >web.hcl
example cluster-folder 'site.plan' '' 'export site' 'export site; cp web.hcl site/jobs/web.nomad.hcl' \
  '-out site.plan site' '-out site.plan site || [ $? = 2 ]'
expect "the folder's new job runs" runs_on web s1
expect "and nothing differs any more" as_reader s1 'steppe cluster plan site'
lacks "root owns nothing in the reader's home" . foreign_files s1

# All hosts are lost.
power_off s1
add_host s2
add_host c2
host=s2 example backups 'backup password' '' "${s3_example[@]}"
expect "a machine's set-up page gets its two files" test -s fetched/state.snap -a -s fetched/recovery.key
host=s2 example backups 'backup rebuild' steppe1-client "${s3_example[@]}"
host=c2 example getting-started 'cluster join' '' c1 c2 TOKEN "$(client_token)"
administer s2
host=s2 example backups 'restore -all' ''
expect "the folder applies to the rebuilt cluster" as_reader s2 'steppe cluster apply site'
expect "its new job runs again" is_running web
until_text "the row is back" hello notes
until_text "and so is the project" '^the shop$' visit shop.example.org
host=s2 example backups 'admin-token' ''
lacks "sudo -E has left nothing of root's in the home" . foreign_files s2

# Prints files, mounts, processes and network devices.
remains_on() {
  on "$1" sh -c 'find /etc /usr /var /run /home /root/.config -name "*steppe*" -o -name nomad
    grep /var/lib/steppe /proc/mounts
    ps -eo comm | grep -E "steppe|postgres|redis|caddy|httpd|busybox"
    ip -br link | grep -vE "^(lo|eth0)\b|@NONE"
    ip -br address | grep -F 10.96.0.100
    true'
}
uninstall() {
  host=$1 example getting-started 'apt purge' Purging "${@:2}"
  expect "$1 keeps its data" on "$1" test -d /var/lib/steppe
  host=$1 example getting-started 'rm -rf' ''
  lacks "nothing remains on $1" . remains_on "$1"
}
must as_reader s2 'steppe node drain -enable -yes -move-data c2'
uninstall c2
until_text "the row outlasts that" hello notes

host=c2 example getting-started 'tar -xzf' ''
host=c2 example getting-started 'cluster join' '' c1 c2 TOKEN "$(join_token client)"
expect_text "the archive's unit runs the agent" /usr/local/bin/steppe on c2 pgrep -af 'steppe agent'
host=c2 example nodes 'cluster leave' ''

uninstall s2 'cluster leave' 'cluster leave -force'
end_test
