#!/usr/bin/env bash
# The Backups page sets up backups, shows the secret, and restores a job.
. "$(dirname "$0")/../lib/restic.sh"
mkdir target
form_cluster s1
keeper notes "$(named_volume notes)" "$patient"
await runs_on notes s1
alloc=$(live notes ID)
expect "the page does it all" env STEPPE_ADDR="$NOMAD_ADDR" NODE_EXTRA_CA_CERTS="$NOMAD_CACERT" \
  node /src/agent/ui/tests/backups.js "$work/target" 'notes.g[0]'
await replaced notes "$alloc"
expect_text "the job runs on the backup, which lacks its stop" '^start start$' rows_of notes
end_test
