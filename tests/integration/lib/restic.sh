# Sourced in place of lib/site.sh: its hosts, with Debian's restic on each. $with_s3 asks for the packages of start_s3.
# $oldest_restic asks for Debian 12's 0.14, which is the oldest that Steppe works with.
# shellcheck disable=SC2154 # lib/agent.sh sets work, and lib/site.sh gateway
if [ $$ != 1 ]; then
  /src/tools/stand_ins/debian.py /cache/stand-ins/restic restic || exit 1
  if [ -n "${oldest_restic:-}" ] && ! /src/tools/stand_ins/debian.py --suite bookworm /cache/stand-ins/restic-bookworm restic; then
    echo "SKIPPED ${0##*/} with restic 0.14: Debian 12's package cannot be downloaded"
  fi
  [ -z "${with_s3:-}" ] || /src/tools/stand_ins/debian.py /cache/stand-ins/moto python3-moto python3-flask python3-flask-cors || exit 1
fi
. /src/tests/integration/lib/site.sh
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/host_life.sh
use_cgroups
mount --bind /cache/stand-ins/restic/usr/bin /usr/local/bin
if [ -n "${oldest_restic:-}" ] && [ -x /cache/stand-ins/restic-bookworm/usr/bin/restic ]; then
  mount --bind /cache/stand-ins/restic-bookworm/usr/bin /usr/local/bin
  expect_text "the hosts have the oldest restic" '^restic 0\.14\.' restic version
fi

# On a loaded host, a pause may take longer than the default allows.
# shellcheck disable=SC2034 # scripts use it
patient='meta { steppe_standby_pause = "30s" }'

# set_up_backups [FLAG...] TARGET: the secret goes into the file `secret`.
set_up_backups() {
  must steppe backup setup "$@"
  grep -oE 'steppe-backup-[0-9a-f]{64}' must.out >secret
}
# plain_restic REPOSITORY ARGUMENT...: restic alone, below $restic_target.
plain_restic() {
  RESTIC_PASSWORD=$(steppe backup password -secret secret "$1") restic --no-cache -r "$restic_target/$1" "${@:2}"
}
# wrap_restic LINES: hosts that are added later run these lines of sh before each restic.
wrap_restic() {
  mkdir wrapped
  cp /usr/local/bin/restic wrapped/real-restic
  printf '#!/bin/sh\n%s\nexec /usr/local/bin/real-restic "$@"\n' "$1" | install /dev/stdin wrapped/restic
  mount --bind wrapped /usr/local/bin
}
# backup_row JOB JQ-FILTER
backup_row() { query "job/$1/backups" ".Repositories[0] | $2"; }
is_idle() { [ "$(query operator/backup 'all(.Repositories[]; .Activity == "" and .CheckedAt > "1")')" = true ]; }
# rebuild_on HOST [FLAG...] TARGET
rebuild_on() {
  as_root "$1" backup rebuild -config-dir "$work/$1/config" -data-dir /var/lib/steppe -name "$1" "${@:2}"
}

s3() {
  curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$s3_endpoint/$1" "${@:2}"
}
# Serves the bucket `backups` at $s3_endpoint: by SeaweedFS if $STEPPE_WEED names its program, and else by moto, which
# checks no signature.
start_s3() {
  export AWS_ACCESS_KEY_ID=backup AWS_SECRET_ACCESS_KEY=made-up-for-this-test
  s3_endpoint=http://$gateway:8333
  if [ -n "${STEPPE_WEED:-}" ]; then
    mkdir weed
    jq -n '{identities: [{name: "backup", actions: ["Admin", "Read", "Write", "List"],
      credentials: [{accessKey: env.AWS_ACCESS_KEY_ID, secretKey: env.AWS_SECRET_ACCESS_KEY}]}]}' >s3.json
    "$STEPPE_WEED" -logtostderr server -ip "$gateway" -dir weed -master.telemetry=false -master.volumeSizeLimitMB 64 \
      -volume.max 32 -s3 -s3.config s3.json >s3.log 2>&1 &
  else
    PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=/cache/stand-ins/moto/usr/lib/python3/dist-packages \
      /usr/bin/python3 -m moto.server -H "$gateway" -p 8333 >s3.log 2>&1 &
  fi
  disown
  await s3 backups -X PUT
  await s3 backups/probe -T resolv.conf
}
