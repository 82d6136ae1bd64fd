#!/usr/bin/env bash
# The main job: a blank guest installs itself, joins by a token, runs a container with a volume, and takes a rollout.
. /src/tests/integration/lib/site_images.sh
site_image first -var version=0.1.0 -disk 1GiB
site_image next -var version=0.1.1
. /src/tests/integration/lib/site_machines.sh

add_machine m1
start_from_stick m1 first
form_cluster s1
install_machine m1 client

start_machine m1
joins m1
expect_text "the cluster has issued its certificate" '^m1 +client' steppe cluster member list
expect_text "its API needs a token" 'Permission denied' curl -sS -m 60 --cacert "$NOMAD_CACERT" "https://${address[m1]}:4646/v1/nodes"
run_journal m1

roll_out next 0.1.1 'complete: 1 done'
expect_text "it runs the new image" '^Image += 0\.1\.1' steppe machine info -node m1
expect_text "which it started as a trial" '^steppe: this image is on trial$' console m1
expect_text "and has marked good, beside the old one" '^steppe-0.1.1.efi:good steppe-0.1.0.efi:good$' slots_of m1
journal_grows m1 "the container answers again, with its data"
end_test
