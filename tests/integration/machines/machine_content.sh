#!/usr/bin/env bash
# (long) On guests with no way out, a pushed image and an uploaded program run, outlast their only server, and revert.
. /src/tests/integration/lib/site_images.sh
site_image first -var version=0.1.0 -disk 1GiB
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/host_life.sh
. /src/tests/integration/lib/content.sh
export STEPPE_VM_DEADLINE=${STEPPE_VM_DEADLINE:-1200}
form_cluster s1

# replace_server OLD MACHINE: installs the machine as a server, which then is the only one.
replace_server() {
  add_machine "$2"
  start_from_stick "$2" first
  install_machine "$2" server
  start_machine "$2"
  joins "$2"
  talk_to "$2"
  reaches "$1 is removed" '^done$' sh -c "$bin/steppe cluster member remove -yes $1 && echo done"
}
both_versions() { echo "$(versions_of web), $(versions_of app)"; }

replace_server s1 m1
power_off s1
for version in 1 2; do
  make_image "image-$version" $version 2
  must steppe container image push "image-$version" web:live
  make_program app $version 2
  image_job web steppe.internal/web:live
  program_job app
  sed -i 's/"80s"/"9m"/; s/"90s"/"10m"/' web.hcl app.hcl
  for job in web app; do must steppe job run -detach $job.hcl; done
  reaches "version $version of both runs on a machine" "^version $version, version $version$" both_versions
done

replace_server m1 m2
cut_power m1
reaches "both run on the next machine" '^version 2, version 2$' both_versions
for job in web app; do must steppe job revert -detach $job 0; done
reaches "and revert to their first bytes" '^version 1, version 1$' both_versions
end_test
