#!/usr/bin/env bash
# With ACLs, each feature that takes a host path reads only what the node allows, and the host's users read no task's files.
# shellcheck disable=SC2016,SC2034 # jobs expand their own variables, and lib/site.sh reads the settings
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh

client_settings='options { "user.denylist" = "" }
  artifact { allowed_paths = ["/srv/public/"] }
  host_volume "photos" { path = "/srv/photos" }
  alloc_dir_users = ["4000"]'
agent_settings='plugin "raw_exec" { config { enabled = true } }'
add_host s1
sed -i '/volumes { enabled/d' s1/config/site.hcl

# The host gets an /etc of its own. Every file that a job must not read holds the same words.
must on s1 sh -ec 'cp -a /etc /var/lib/etc; mount --bind /var/lib/etc /etc
  mkdir -m 755 /srv/photos /srv/public /etc/steppe.d /etc/mounted
  mount -t tmpfs tmpfs /etc/mounted
  echo private-words | tee /srv/photos/diary /etc/closed /etc/steppe.d/agent.hcl /etc/mounted/closed
  chmod 640 /etc/closed /etc/mounted/closed
  echo public-words | tee /srv/public/note /etc/open /etc/mounted/open /etc/bound
  mount --bind /etc/closed /etc/bound
  ln -s ../photos/diary /srv/public/link
  mknod /srv/disk b 240 0'
enroll s1 init
eval "$(steppe_on s1 context env)"
talk_to s1
await node_is s1 ready
guest=$(token_with guest 'namespace "default" { capabilities = ["submit-job"] }')

# row NAME EXPECTED DRIVER CONFIG [TASK] [GROUP]
declare -A expected=()
row() {
  expected[$1]=$2
  job_file "$1" "${@:3}"
  steppe job run -detach -token "$guest" "$1.hcl" >"$1.out" 2>&1
}
all_of() { cat "$1.out"; events_of "$1"; output_of "$1"; }
artifact() { printf 'artifact { source = "%s" }' "$1"; }
mounting() { printf '%s\n%s' "$(container 'cat /x/diary')" "$1"; }
local_files=$(shell 'cat local/*')
closed=$(shell 'cat /etc/bound /etc/mounted/closed /etc/steppe.d/agent.hcl /etc/closed')
diary=/srv/photos/diary

row artifact-url allowed_paths exec "$local_files" "$(artifact file://$diary)"
row artifact-path allowed_paths exec "$local_files" "$(artifact $diary)"
row artifact-dots allowed_paths exec "$local_files" "$(artifact file:///srv/public/../photos/diary)"
row artifact-link allowed_paths exec "$local_files" "$(artifact file:///srv/public/link)"
row artifact-git 'Failed Artifact' exec "$local_files" "$(artifact git::file:///srv/photos)"
row artifact-checksum 'checksum files' exec "$local_files" "$(artifact "http://$gateway:5000/v2/?checksum=file:$diary")"
row artifact-allowed public-words exec "$local_files" "$(artifact file:///srv/public/note)"
row template-source 'No such file' exec "$local_files" $'template {\nsource = "/srv/photos/diary"\ndestination = "local/out"\n}'
row template-file 'No such file' exec "$local_files" "$(template '{{ file "/srv/photos/diary" }}')"
row volume 'Permission denied' exec "$local_files" '' $'volume "v" {\ntype = "host"\nsource = "photos"\n}'
row exec '/etc/closed: Permission denied' exec "$closed"
row exec-group '/etc/closed: Permission denied' exec "$closed" 'user = "nobody:root"'
row exec-root '/etc/closed: Permission denied' exec "$closed" 'user = "root"'
row exec-setuid 'cat: .*Permission denied' exec "$(shell 'setpriv --reuid 0 cat /etc/closed')"
row exec-writable 'cat: .*Permission denied' exec "$(shell 'chmod 644 /etc/closed; cat /etc/closed')"$'\nwritable_root = true'
row exec-public 'public-words new public-words' exec "$(shell 'echo new >>/etc/open; cat /etc/open /etc/mounted/open | xargs')" 'user = "root"'
row exec-work-dir 'No such file' exec "$(shell 'cat diary')"$'\nwork_dir = "/srv/photos"'
row exec-task-root 'not a path' exec "$closed"$'\ntask_root = "/srv"'
row exec-processes allow_host_modes exec "$closed"$'\npid_mode = "host"'
memory=128 row qemu-image image_paths qemu "image_path = \"$diary\""
row bind 'volumes . enabled' docker "$(mounting 'volumes = ["/srv/photos:/x"]')"
row bind-dots 'volumes . enabled' podman "$(mounting 'volumes = ["../../../../../../srv/photos:/x"]')"
row mount 'volumes . enabled' docker "$(mounting 'mounts = [{ type = "bind", source = "/srv/photos", target = "/x" }]')"
row volume-device allow_privileged docker "$(mounting 'mounts = [{ type = "volume", source = "v", target = "/x",
  volume_options = { driver_config = { name = "local", options = { o = "bind", device = "/srv/photos" } } } }]')"
row device allow_privileged docker "$(mounting 'devices = [{ host_path = "/srv/disk", container_path = "/dev/x" }]')"
row image-archive 'volumes . enabled' podman "image = \"oci-archive:$diary\""
row image-load 'No such file|volumes . enabled' docker "$(mounting "load = \"$diary\"")"
row seccomp-profile security_opt docker "$(mounting "security_opt = [\"seccomp=$diary\"]")"

for name in "${!expected[@]}"; do
  until_text "$name: ${expected[$name]}" "${expected[$name]}" all_of "$name"
  ! grep private-words "$work/out" || bad "$name has read the file"
done
until_text "a task that was refused a file is told the setting" allow_protected_files conditions_of exec

secret=$(template sesame secrets/out)
reader='cat $NOMAD_SECRETS_DIR/out; exec sleep 600'
submit own raw_exec "$(shell "$reader")" "$secret"$'\nuser = "4001"'
submit boxed docker "$(container "$reader")" "$secret"$'\nuser = "4002"'
as_user() { on s1 setpriv --reuid "$1" --regid "$1" --clear-groups "${@:2}"; }
directory_of() { echo "/var/lib/steppe/alloc/$(alloc_of "$1")"; }
check_directories() {
  for job in own boxed; do
    expect_text "$1: a user does not read the secrets of $job" denied as_user 4002 cat "$(directory_of $job)/t/secrets/out"
    expect_text "nor writes there" denied as_user 4002 touch "$(directory_of $job)/t/local/planted"
    expect_text "one of alloc_dir_users reads its logs" sesame as_user 4000 cat "$(directory_of $job)/alloc/logs/t.stdout.0"
  done
  expect_text "a task's user reads its own" sesame as_user 4001 cat "$(directory_of own)/t/secrets/out"
}
restart() { stop_agent_on s1; start_agent_on s1; await node_is s1 ready; }
for job in own boxed; do until_text "$job reads its secret" sesame output_of $job; done
check_directories new

# This is how earlier releases left them.
must on s1 python3 -c 'import glob, os
for path in glob.glob("/var/lib/steppe/alloc/*-*"):
    os.removexattr(path, "system.posix_acl_access")
    os.chmod(path, 0o755)'
must on s1 rm /var/lib/steppe/client/migrations
restart
check_directories existing

on s1 chmod 700 /var/lib/steppe
echo 'plugin "exec" { config { allow_protected_files = true } }' >s1/config/exec.hcl
restart
expect_text "the owner's mode stays" '^700$' on s1 stat -c %a /var/lib/steppe
submit barred raw_exec "$(shell true)" 'user = "4001"'
submit allowed exec "$closed"
until_text "a task that it keeps out says so" 'chmod o\+x /var/lib/steppe' events_of barred
until_text "the setting allows protected files again" private-words output_of allowed
end_test
