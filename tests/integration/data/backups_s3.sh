#!/usr/bin/env bash
# (long) (host) With SeaweedFS as S3: the manual's restic jobs, and a new cluster restored from a scheduled snapshot.
peers='weed restic'
. "$(dirname "$0")/../lib/data_peers.sh"
export AWS_ACCESS_KEY_ID=backup AWS_SECRET_ACCESS_KEY=made-up-for-this-test
endpoint=http://127.0.0.1:8333
s3() {
  curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$endpoint/$1" "${@:2}"
}
snapshots() { s3 backups | grep -o '<Key>home/[^<]*' | cut -d/ -f2; }
schedule() { steppe operator snapshot schedule set -interval 5s -retain 2 -s3-endpoint $endpoint "$@"; }
more_config() { printf 'client {\n options = { "user.denylist" = "none" }\n}\n'; }  # restic restores owners as root

mkdir weed tools
jq -n '{identities: [{name: "backup", actions: ["Admin", "Read", "Write", "List"],
  credentials: [{accessKey: env.AWS_ACCESS_KEY_ID, secretKey: env.AWS_SECRET_ACCESS_KEY}]}]}' >s3.json
weed -logtostderr server -ip 127.0.0.1 -dir weed -master.telemetry=false -master.volumeSizeLimitMB 64 -volume.max 32 -s3 -s3.config s3.json >weed.log 2>&1 &
cp "$(command -v restic)" tools/
mount --bind tools /usr/local/bin
start_cluster
until_text "a bucket is made" '^200$' s3 backups -X PUT -o /dev/null -w '%{http_code}' || exit
until_text "it takes objects" '^200$' s3 backups/probe -T s3.json -o /dev/null -w '%{http_code}' || exit

# The manual's jobs, with the host's restic in place of its image.
expect "a volume is created" create_volume data 2
data=$(volume_path data 2)
[ -d "$data" ] || exit
mkdir "$data/notes"; echo precious >"$data/notes/one"; chown -R 70:71 "$data/notes"
for name in backup restore; do
  expect "$name is valid as written" steppe job validate "$checkout/docs/examples/restic-$name.nomad.hcl"
  sed 's/driver = "docker"/driver = "exec"\nuser = "root"/; /image  *=/d; s,entrypoint = \["/bin/sh"\],command = "/bin/sh",' \
    "$checkout/docs/examples/restic-$name.nomad.hcl" >$name.hcl
  expect "$name has its secrets" steppe var put "nomad/jobs/restic-$name" "RESTIC_REPOSITORY=s3:$endpoint/backups/restic" \
    RESTIC_PASSWORD=sesame AWS_ACCESS_KEY_ID=$AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY=$AWS_SECRET_ACCESS_KEY
  expect "$name is registered" steppe job run -detach $name.hcl
done
runs() { query allocations 'map(.ClientStatus) | join(" ")'; }
expect "a backup is forced" steppe job periodic force -detach restic-backup
until_text "it completes" '^complete$' runs || { steppe log search; exit; }
expect_text "its log is found by the periodic job's name" 'no errors were found' steppe log search -job restic-backup

rm -r "${data:?}/notes"; touch "$data/stray"
expect "a restore is dispatched" steppe job dispatch -detach restic-restore
until_text "it completes" '^complete complete$' runs || { steppe log search; exit; }
expect "the file is back with its owner, alone" test "$(cat "$data/notes/one") $(stat -c %u:%g "$data/notes/one") $(ls "$data")" = 'precious 70:71 notes'

AWS_SECRET_ACCESS_KEY=wrong expect_text "a wrong key is refused" 'SignatureDoesNotMatch' schedule s3://backups/home
expect "snapshots are scheduled" schedule s3://backups/home
expect "a secret is written after the first" steppe var put kept word=sesame
snapshots >early
only_later() { snapshots >now; grep -qFf early now || wc -l <now; }
until_text "two later ones have replaced it" '^2$' only_later

steppe operator root keyring recovery-key server1 >recovery.key
for name in server1 client2 client3; do end KILL $name; done
snapshots >old
expect "the newest is downloaded" s3 "backups/home/$(tail -n 1 old)" -o backup.snap
steppe operator snapshot state backup.snap >state.json
expect "no key is stored with it" test -z "$(grep -rlFf recovery.key weed state.json; grep -rlF $AWS_SECRET_ACCESS_KEY server1 server1.log state.json)"
rm -r server1

old_token=$NOMAD_TOKEN
unset NOMAD_TOKEN
STEPPE_ADDR=http://$net.4:4646
start_server 4
bootstrap_acls
expect "a new cluster is restored from it" steppe operator snapshot restore backup.snap
NOMAD_TOKEN=$old_token
until_text "it has the jobs and tokens" 'restic-backup' steppe job status
expect_text "its secrets need the recovery key" 'recovery key' steppe var get kept
expect "which is given" steppe operator root keyring recover <recovery.key
until_text "the secret is back" '^sesame$' steppe var get -item word kept

of_new_cluster() { snapshots | grep -cvFf old; }
until_text "the schedule goes on" '^2$' of_new_cluster
expect "and leaves the old cluster's snapshots alone" diff old <(snapshots | grep -Ff old)
end_test
