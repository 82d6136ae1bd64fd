#!/usr/bin/env bash
# (long) (host) With SeaweedFS as S3: a new cluster is restored from a scheduled snapshot.
# shellcheck disable=SC2034,SC2154 # variables are shared with the libraries
peers=weed harness=data
. "$(dirname "$0")/../lib/service_peers.sh"
export AWS_ACCESS_KEY_ID=backup AWS_SECRET_ACCESS_KEY=made-up-for-this-test
endpoint=http://$gateway:8333
s3() {
  curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$endpoint/$1" "${@:2}"
}
snapshots() { s3 backups | grep -o '<Key>home/[^<]*' | cut -d/ -f2; }
schedule() { steppe operator snapshot schedule set -interval 5s -retain 2 -s3-endpoint $endpoint "$@"; }

mkdir weed
jq -n '{identities: [{name: "backup", actions: ["Admin", "Read", "Write", "List"],
  credentials: [{accessKey: env.AWS_ACCESS_KEY_ID, secretKey: env.AWS_SECRET_ACCESS_KEY}]}]}' >s3.json
weed -logtostderr server -ip "$gateway" -dir weed -master.telemetry=false -master.volumeSizeLimitMB 64 -volume.max 32 -s3 -s3.config s3.json >weed.log 2>&1 &
form_plain_cluster s1 c1 c2
until_text "a bucket is made" '^200$' s3 backups -X PUT -o /dev/null -w '%{http_code}' || exit
until_text "it takes objects" '^200$' s3 backups/probe -T s3.json -o /dev/null -w '%{http_code}' || exit

batch_job once c1 true
AWS_SECRET_ACCESS_KEY=wrong expect_text "a wrong key is refused" 'SignatureDoesNotMatch' schedule s3://backups/home
expect "snapshots are scheduled" schedule s3://backups/home
expect "a secret is written after the first" steppe var put kept word=sesame
snapshots >early
only_later() { snapshots >now; grep -qFf early now || wc -l <now; }
until_text "two later ones have replaced it" '^2$' only_later

steppe operator root keyring recovery-key s1/data >recovery.key
for host in s1 c1 c2; do stop_agent_on $host KILL; done
snapshots >old
expect "the newest is downloaded" s3 "backups/home/$(tail -n 1 old)" -o backup.snap
steppe operator snapshot state backup.snap >state.json
expect "no key is stored with it" test -z "$(grep -rlFf recovery.key weed state.json; grep -rlF $AWS_SECRET_ACCESS_KEY s1/data s1/agent.log state.json)"
rm -r s1/data

old_token=$NOMAD_TOKEN
unset NOMAD_TOKEN
form_plain_cluster s2
expect "a new cluster is restored from it" steppe operator snapshot restore backup.snap
NOMAD_TOKEN=$old_token
until_text "it has the jobs and tokens" 'once' steppe job status
expect_text "its secrets need the recovery key" 'recovery key' steppe var get kept
expect "which is given" steppe operator root keyring recover <recovery.key
until_text "the secret is back" '^sesame$' steppe var get -item word kept

of_new_cluster() { snapshots | grep -cvFf old; }
until_text "the schedule goes on" '^2$' of_new_cluster
expect "and leaves the old cluster's snapshots alone" diff old <(snapshots | grep -Ff old)
end_test
