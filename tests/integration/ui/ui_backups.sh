#!/usr/bin/env bash
# (long) (host) With SeaweedFS as S3: a browser sets up, verifies and restores backups, and changes their secret.
# shellcheck disable=SC2034,SC2154 # variables are shared with the libraries
peers=weed harness=restic
. "$(dirname "$0")/../lib/service_peers.sh"
STEPPE_WEED=/src/build/test/peers/weed start_s3

wrap_restic "case \"\$1 \$(cat $work/restores)\" in
  'restore fail') echo 'Fatal: the disk is on fire' >&2; exit 1 ;;
  'restore hang') exec sleep 777 ;;
esac"
: >restores
form_cluster s1
keeper notes "$(named_volume notes)" "$patient"
await runs_on notes s1

in_browser backups_s3.js "$s3_endpoint" "$work/restores"
end_test
