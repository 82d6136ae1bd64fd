#!/usr/bin/env bash
# The pages that act on a secure cluster: Content, a condition's next step and Backups.
. "$(dirname "$0")/../lib/restic.sh"
. /src/tests/integration/lib/content.sh
expect "no text names a flag, and all advice is typed" node /src/agent/ui/tests/dead_ends.js
mkdir target
form_cluster s1

# The Content page takes a file, gives the artifact block that runs it, and removes what no job needs.
make_image image 1
must steppe container image push image web:1
make_program app 1 3
expect "the Content page does it all" env STEPPE_ADDR="$NOMAD_ADDR" NODE_EXTRA_CA_CERTS="$NOMAD_CACERT" \
  node /src/agent/ui/tests/content.js "$work/app" "$work/block"
content_job app exec 'command = "app"' "$(cat block)"
must steppe job run app.hcl
until_text "a job runs the file by that block" '^version 1$' versions_of app

# A condition's safe next step is a button, and a job's first screen shows its addresses and allocations.
must steppe node eligibility -disable "$(node_id s1)"
must steppe job run -detach - <<'HCL'
job "web" {
  constraint {
    attribute = "${node.unique.name}"
    value     = "s1"
  }
  update { min_healthy_time = "1s" }
  group "g" {
    network {
      port "http" { to = 80 }
    }
    task "t" {
      driver = "docker"
      config {
        image = "busybox:1"
        args  = ["httpd", "-f"]
        ports = ["http"]
      }
    }
  }
}
HCL
until_text "the condition names the command" 'node eligibility -enable' steppe health
expect "the page runs it, and fits a phone" env STEPPE_ADDR="$NOMAD_ADDR" node /src/agent/ui/tests/next_step.js web

expect "nothing of one sign-in is left for the next" env STEPPE_ADDR="$NOMAD_ADDR" NODE_EXTRA_CA_CERTS="$NOMAD_CACERT" \
  node /src/agent/ui/tests/next_user.js
expect "two editors lose no change" env STEPPE_ADDR="$NOMAD_ADDR" NODE_EXTRA_CA_CERTS="$NOMAD_CACERT" \
  node /src/agent/ui/tests/two_editors.js

# The Backups page sets up backups, shows the secret, and restores a job.
keeper notes "$(named_volume notes)" "$patient"
await runs_on notes s1
alloc=$(live notes ID)
expect "the Backups page does it all" env STEPPE_ADDR="$NOMAD_ADDR" NODE_EXTRA_CA_CERTS="$NOMAD_CACERT" \
  node /src/agent/ui/tests/backups.js "$work/target" 'notes.g[0]'
await replaced notes "$alloc"
expect_text "the job runs on the backup, which lacks its stop" '^start start$' rows_of notes
end_test
