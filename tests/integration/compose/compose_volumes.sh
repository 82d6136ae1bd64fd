#!/usr/bin/env bash
# An image's VOLUME is a volume of its Compose project, and `down` deletes only what is that project's and the token may.
. "$(dirname "$0")/../lib/restic.sh"
. /src/tests/integration/lib/content.sh
form_cluster s1 c1
use_stand_in_docker
close_node s1
mkdir backups
set_up_backups -no-sample "$work/backups"

mkdir -p {shop,blog,copy}/deploy
cd shop/deploy || exit 1
echo first >seed
printf 'FROM busybox:1\nCOPY seed /var/lib/db/seed\nVOLUME /var/lib/db /scratch\n' >Dockerfile
cat >compose.yaml <<'YAML'
x-steppe: {standby_pause: 30s}
services:
  db: {build: ., command: sleep 9999, stop_signal: SIGKILL, scale: 2, x-steppe: {cache: [/scratch]}}
YAML
in_replicas() { for id in $(live_in deploy db ID); do steppe alloc exec -i=false -t=false "$id" sh -c "$1"; done | xargs; }
keeps_rows() { until_text "$1" '^row0 first row1 first$' in_replicas 'cat /var/lib/db/*'; }

expect_text "up names the volume" "deploy_db_at_var.lib.db \(the image's VOLUME /var/lib/db\)\." steppe compose up
# shellcheck disable=SC2016 # the container expands it
must in_replicas 'echo row$NOMAD_ALLOC_INDEX >/var/lib/db/rows; sync -f /var/lib/db'
keeps_rows "each replica has its own, with the image's files"
expect_text "which is in use" 'is in use' not steppe container volume remove -node c1 deploy_db_at_var.lib.db
power_off c1
power_on c1
keeps_rows "it outlasts a power cut"
echo second >seed
must steppe compose up
keeps_rows "and a new image"

must steppe backup run deploy
must in_replicas 'echo mistake >/var/lib/db/rows'
expect "its backup is restored" steppe backup restore -overwrite deploy
keeps_rows "with the rows"
open_node s1
until_text "it has a standby copy" 'to node s1' steppe job home copy deploy
expect "a drain moves it" steppe node drain -enable -yes -move-data "$(node_id c1)"
await runs_on deploy s1 s1
keeps_rows "with the rows"

image_job plain steppe.internal/deploy-db:latest
sed -i 's/image = .*/&\nargs = ["sleep", "9999"]/' plain.hcl
must steppe job run plain.hcl
lacks "a plain job gets no such volume" plain_ steppe container volume list -node s1

cp compose.yaml "$work/copy/deploy"
cd "$work/blog/deploy" || exit 1
echo 'services: {blog: {image: busybox:1}}' >compose.yaml
expect_text "down refuses a namesake" 'none of its services \(db\).*replace-project' not steppe compose down
echo 'services: {blog: {image: busybox:1}, db: {image: busybox:1}}' >compose.yaml
expect_text "also one that shares a service" 'deployed from .*/shop/deploy' not steppe compose down
cd "$work/copy/deploy" || exit 1
expect_text "down -v refuses the same file in another folder" 'deployed from' not steppe compose down -v

must steppe acl policy apply team - <<<'namespace "default" { policy = "write" }'
token=$(steppe acl token create -name team -policy team -t '{{.SecretID}}')
expect_text "it says that it lacks a right" 'nothing was stopped.*403' not steppe compose down -v -yes -token "$token"
keeps_rows "none of these has touched the project"

must steppe acl policy apply team - <<<$'namespace "default" {\npolicy = "write"\ncapabilities = ["host-volume-delete"]\n}'
stop_agent_on c1
refused "it fails while a node with volumes is away" 'node c1 does not answer' steppe compose down -v -yes -token "$token"
cp "$work/out" removal
expect_text "with the right it has deleted the others" 'Removed the volume deploy_db.1_at_var.lib.db on node s1' cat removal
refused "and again, though only that node knows of the rest" 'node c1 does not answer' steppe compose down -v -yes -token "$token"
start_agent_on c1
until_text "and ends when the node is back" 'The project deploy is down' steppe compose down -v -yes -token "$token"
lacks "which has none left" deploy_ steppe container volume list -node c1
lacks "also the caches" deploy_ steppe container volume list -node s1

# Bin packing prefers s1, which runs the plain job.
open_node c1
for host in s1 c1; do await node_is $host ready; done
mkdir "$work/moved" && cd "$work/moved" || exit 1
cat >compose.yaml <<'YAML'
services:
  db: {image: busybox:1, command: sleep 9999, stop_signal: SIGKILL, volumes: [rows:/rows]}
  web: {image: busybox:1, command: sleep 9999, stop_signal: SIGKILL, volumes: [./files:/files]}
volumes: {rows: {external: true}}
YAML
echo order >row
tar -cf old.tar row
refused "up refuses an external volume that no node has" 'no node has the external volume rows' steppe compose up
must steppe volume import -node c1 -kind named rows old.tar
must steppe volume import -node s1 -kind named moved_dir_files old.tar
expect_text "imports on two nodes hold the project" 'moved_dir_files on node s1, rows on node c1' steppe compose up -detach
until_text "and health says so" 'needs imported volumes that are apart' conditions_of moved
must steppe volume import -node c1 -kind named moved_dir_files old.tar
until_text "it starts where both are" '^order$' in_group moved db 'cat /rows/row'
until_text "also the one for a relative bind" '^order$' in_group moved web 'cat /files/row'
until_text "the imports' records there end" '^0$' query "node/$(node_id c1)/homes" '[.Homes[] | select(.JobID == "")] | length'
end_test
