#!/usr/bin/env bash
# (long) On guests, a Compose project and the ingress survive a drain and the loss of their machine.
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
images='busybox postgres redis'
. /src/tests/integration/lib/site_images.sh
site_image first -var version=0.1.0 -disk 1GiB
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/keepers.sh
export STEPPE_VM_DEADLINE=${STEPPE_VM_DEADLINE:-1200}
form_cluster s1
use_stand_in_docker
close_node s1
for machine in m1 m2 m3; do
  add_guest $machine
  joins $machine
done

# The guests have no mirror, so the cluster holds all images.
for image in postgres:17 redis:7; do
  mkdir "$image.build"
  echo "FROM $image" >"$image.build/Dockerfile"
  must docker build "--tag=$image" -- "$image.build"
  must steppe container image push "$image"
done
cat >override.yaml <<'YAML'
services:
  db:
    image: steppe.internal/postgres:17
    healthcheck: {start_period: 20m}
  migrate:
    image: steppe.internal/postgres:17
    healthcheck: {start_period: 20m}
  cache:
    image: steppe.internal/redis:7
    healthcheck: {start_period: 20m}
YAML

in_time() { reaches "$@"; }
destroy_node() { cut_power "$1"; rm "$work/$1/disk"; }
shop_outlives_nodes m1 m2 m3
end_test
