#!/usr/bin/env bash
# A snapshot restores jobs without their uploaded files, and `cluster apply` brings those back from the folder.
# shellcheck disable=SC2016 # the containers expand the variables
. "$(dirname "$0")/../lib/restic.sh"
. /src/tests/integration/lib/content.sh
server_settings=$short_heartbeats
form_cluster s1

mkdir -p site/jobs site/compose/shop/www
echo welcome >site/compose/shop/www/index
cat >site/compose/shop/compose.yaml <<'YAML'
services:
  web:
    image: busybox:1
    init: true
    command: sleep 9999
    volumes: ["./www:/www:ro"]
YAML
head -c 2M /dev/urandom >site/compose/shop/www/picture
make_program site/jobs/app 1 1
program_job app ./app
mv app.hcl site/jobs/app.nomad.hcl
expect "a folder is applied" steppe cluster apply site
expect "without drift" steppe cluster plan site

back_up s1
power_off s1
unset "${!NOMAD_@}"
add_host s2
must cluster_on s2 restore -data-dir /var/lib/steppe -name s2 -recovery-key recovery.key -old-cluster-is-gone backup.snap
eval "$(steppe_on s2 context env)"
talk_to s2
until_text "the restored cluster lacks both uploads, and the bind's owners" '^3$' query content 'map(select(.Missing)) | length'

steppe cluster plan site >planned
expect_text "the plan names them" '^3$' grep -c 'an upload that no server has' planned
expect "the folder is applied again" steppe cluster apply -detach site
expect_text "which stores them" '^0$' query content 'map(select(.Missing)) | length'
expect "and leaves no drift" steppe cluster plan site
expect_text "nor a new version" '^0$' query job/shop .Version
until_text "the project has its files" '^welcome$' in_group shop web 'cat /www/index'

echo changed >site/compose/shop/www/index
expect_text "a changed file is sent without the rest of its folder" 'Uploaded ./www .*by sending [0-9.]+ (KiB|B)' \
  steppe compose up -f site/compose/shop/compose.yaml -yes
expect_text "and arrives with it" "^changed $(md5sum <site/compose/shop/www/picture | cut -c 1-32)\$" \
  in_group shop web 'echo $(cat /www/index; md5sum </www/picture | cut -c 1-32)'
must steppe job revert shop 0
until_text "a revert brings the earlier file back" '^welcome$' in_group shop web 'cat /www/index'
end_test
