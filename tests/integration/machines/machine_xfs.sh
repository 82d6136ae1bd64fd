#!/usr/bin/env bash
# (long) (machines) A machine with a large disk gets XFS, keeps and grows it, and takes no image that cannot mount it.
. /src/tests/integration/lib/site_images.sh
site_image xfs-full -var version=0.1.0 -var drivers=full -disk 1GiB
site_image xfs-minimal -var version=0.1.1
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/keepers.sh

form_cluster s1
machine_disk_size=16G add_machine m1
start_from_stick m1 xfs-full
install_machine m1 client "\"RegistryMirror\": \"http://$gateway:5000\""
start_machine m1
joins m1
expect_text "its data partition has XFS" '/data is on /dev/vda3 \(created, XFS\)' console m1
run_journal m1

until_text "the job's volume is copied to a host" 'Copied .* to node s1' steppe job home copy "$(query jobs '.[0].ID')"
expect_text "an image without XFS is refused" 'on XFS, which version 0.1.1 cannot mount' \
  steppe machine stage -node m1 "$site_images"/xfs-minimal/steppe-0.1.1-amd64.efi

cut_power m1
truncate -s 20G "$work/m1/disk"
start_machine m1
journal_grows m1 "after a power cut the volume has its data"
expect_text "and the file system has grown with its disk" '/dev/vda3 grew from' console m1

keeper pulled '' "$(pinned_to m1)"
reaches "an image comes from the mirror that was named at set-up" '^m1$' live pulled NodeName
end_test
