#!/usr/bin/env bash
# The only server that has the pushed files cannot be removed until its successor has them.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/host_life.sh
. /src/tests/integration/lib/content.sh
form_cluster s1
make_program app 1 1
must steppe content upload app

add_host s2
fill_disk s2
enroll s2 join "$(join_token server)"
await voters_are s1 s2
expect_text "a successor without room keeps it" 'no server but s1 has all pushed images' steppe cluster member remove -yes s1
program_job app "$(query content '.[0].Name')" "$(pinned_to s2)"
must steppe job run app.hcl
until_text "and still serves the file to its node" '^version 1$' versions_of app

must on s2 rm /srv/ballast
talk_to s2
await steppe cluster member remove -yes s1
expect "with room it fetches the files, and takes over" has_files_of s2 s1
end_test
