#!/usr/bin/env bash
# The Content page takes a file, gives the artifact block that runs it, and removes what no job needs.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
form_cluster s1
make_image image 1
must steppe container image push image web:1
make_program app 1 3
expect "the page does it all" env STEPPE_ADDR="$NOMAD_ADDR" NODE_EXTRA_CA_CERTS="$NOMAD_CACERT" \
  node /src/agent/ui/tests/content.js "$work/app" "$work/block"
content_job app exec 'command = "app"' "$(cat block)"
must steppe job run app.hcl
until_text "a job runs the file by that block" '^version 1$' versions_of app
end_test
