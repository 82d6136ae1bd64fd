#!/usr/bin/env bash
# A large file crosses a site's link once. A neighbour that dies, stalls or has wrong bytes fails no start.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/outside_registry.sh
. /src/tests/integration/lib/narrow_link.sh
form_cluster s1 c1 c2 c3
narrow_link 64

at_most() { jq -e -n "$1 <= $2"; }
# model_job JOB FILE HOST...: each instance prints the digest of what it has got, and gets one attempt.
model_job() { submit "$1" docker "$(container "sha256sum </local/$2; exec sleep 9999")" "$(checked_artifact "$2")" "$(on_nodes "${@:3}")"; }
# starts_with NAME JOB FILE COUNT
starts_with() {
  await instances_are "$2" "$4"
  until_text "$1" "^$(sum_of "$3") -$" versions_of "$2"
  lacks "and no attempt has failed" 'Failed|Restart' events_of "$2"
}
arrived_on() { on "$1" sh -c 'find /var/lib/steppe -path "*/.downloads/*" -size +8M | grep -q .'; }

submit warm docker "$(container 'exec sleep 9999')" '' "$(on_nodes s1 c1 c2 c3)"
await instances_are warm 4

make_file model 34
before=$(link_bytes)
model_job first model s1 c1 c2
starts_with "three nodes get an artifact at once" first model 3
model_job later model c3
starts_with "a fourth gets it later" later model 1
expect "it has crossed the link once" at_most "$(copies_since "$before" www/model)" 1.1

must steppe namespace apply team
export NOMAD_NAMESPACE=team
submit thief docker "$(container 'exec sleep 9999')" "$(checked_artifact model "$origin/absent")"
until_text "another namespace gets nothing by the checksum" 'Failed Artifact Download.*404' \
  query 'job/thief/allocations?namespace=team' '.[].TaskStates[]?.Events[] | .Type + .DisplayMessage'
unset NOMAD_NAMESPACE

# Bin packing prefers c1, which has the most work.
make_file rare 34
narrow_link 1000
model_job rare rare c3
await instances_are rare 1
must steppe job stop -purge rare
memory=1024 submit filler docker "$(container 'exec sleep 9999')" '' "$(pinned_to c1)"
await instances_are filler 1
submit anywhere docker "$(container 'exec sleep 9999')" "$(checked_artifact rare)"
until_text "the scheduler prefers the node that has the file" '^c3$' live anywhere NodeName

on c3 sh -c 'for file in $(find /var/lib/steppe/containers/shared -type l); do printf wrong | dd of=$file bs=1M seek=17 conv=notrunc; done' 2>/dev/null
model_job wary rare c1 c2
starts_with "a neighbour with wrong bytes fails no start" wary rare 2
expect "and is found out" grep -q 'a download has the wrong digest' c1/agent.log c2/agent.log

narrow_link 64
for signal in STOP KILL; do
  make_file "$signal" 40
  before=$(link_bytes)
  model_job "root-$signal" "$signal" c1
  await arrived_on c1
  model_job "others-$signal" "$signal" c2 c3
  await arrived_on c3
  on c1 pkill "-$signal" -x steppe
  starts_with "a neighbour that gets SIG$signal midway fails no start" "others-$signal" "$signal" 2
  expect "the others go on where it was" at_most "$(copies_since "$before" "www/$signal")" 1.5
  if [ $signal = STOP ]; then on c1 pkill -CONT -x steppe; else start_agent_on c1; fi
  until_text "and it gets the file itself" "^$(sum_of "$signal") -$" versions_of "root-$signal"
done

# Each start adds a row to a small artifact and to a large one, and the power fails at once.
echo first | tee www/small >www/large
head -c 34000000 /dev/zero >>www/large
submit rows docker "$(container 'cd /local; for f in small large; do echo row >>$f; sync $f; done; exec sleep 9999')" \
  "$(checked_artifact small; checked_artifact large)" "$(pinned_to c3)"
await_interval=0.02 await on c3 sh -c 'tail -c 4 /var/lib/steppe/alloc/*/t/local/large | grep -q row && sync /var/lib/steppe/alloc/*/t/local/large'
power_off c3
power_on c3
until_text "a power cut right after a start undoes no change to an artifact" '^2 2$' \
  in_task rows 'echo $(grep -c row /local/small) $(grep -ac row /local/large)'
must steppe job stop -purge rows

# The servers keep the first image, have no room for the second, and know nothing of the third.
version=0
for settings in kept-pulls=5GiB kept-pulls=2MiB pin-images=off; do
  must steppe cluster settings $settings
  publish $((++version)) 30
  before=$(link_bytes)
  image_job web "$outside/web:live" '' "$(on_nodes s1 c1 c2 c3)"
  sed -i "s/\"web\"/\"web$version\"/; /image =/a force_pull = $([ $version = 3 ] && echo true || echo false)" web.hcl
  must steppe job run web.hcl
  await prints "web$version" "version $version"
  layer=image-$version/blobs/sha256/$(ls -S "image-$version/blobs/sha256" | head -n 1)
  expect "with $settings, a layer crosses the link once" at_most "$(copies_since "$before" "$layer")" 1.2
done

make_program app 1 20
sent_by_server() { ip -s -j link show to-s1 | jq '.[0].stats64.rx.bytes'; }
program_job app ./app "$(on_nodes c1)"
must steppe job run app.hcl
before=$(sent_by_server)
program_job app ./app "$(on_nodes c1 c2 c3)"
must steppe job run app.hcl
await instances_are app 3
expect "an upload comes from the neighbour that has it" test $(($(sent_by_server) - before)) -lt 5000000
end_test
