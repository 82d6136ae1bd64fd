#!/usr/bin/env bash
# (long) One changed file in a layer, a folder or an archive of 50 MB costs an edge node less than 1 MB.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
form_cluster s1
must steppe node eligibility -disable "$(node_id s1)"
client_settings='edge = true' join_hosts c1

# update JOB VERSION: runs the job's file, and sets $cost to the bytes on the device's link.
update() {
  local before
  before=$(wire_bytes to-c1)
  must steppe job run "$1.hcl"
  await prints "$1" "version $2"
  cost=$(($(wire_bytes to-c1) - before))
}

for version in 1 2 3; do
  make_image image $version 50
  must steppe container image push image web:$version
  image_job web steppe.internal/web:$version
  update web $version
  [ $version = 1 ] || expect "a changed layer costs $cost bytes" test $cost -lt 1000000
done

mkdir folder
head -c 25000000 /dev/urandom | od -An -v -tx8 -w4096 >folder/z
for version in 1 2; do
  make_program folder/app $version
  program_job folder ./folder
  update folder $version
  [ $version = 1 ] && expect "a first download is compressed" test $cost -lt 40000000
  [ $version = 1 ] || expect "a changed folder costs $cost bytes" test $cost -lt 1000000

  tar -C folder -c app z | gzip -1 >app.tar.gz
  program_job archive ./app.tar.gz
  update archive $version
  [ $version = 1 ] || expect "a changed archive costs $cost bytes" test $cost -lt 1000000
done

before=$(wire_bytes to-c1)
must steppe job revert folder 0
await prints folder "version 1"
expect "a revert downloads nothing" test $(($(wire_bytes to-c1) - before)) -lt 200000

must on c1 sh -c 'for file in /var/lib/steppe/containers/content/*/files/*; do
  printf damage | dd of="$file" bs=1 seek=2000000 conv=notrunc status=none; done'
make_program folder/app 3
update folder 3
expect_text "a delta against a damaged base is noticed, and the whole file comes" 'a delta has failed' cat c1/agent.log
end_test
