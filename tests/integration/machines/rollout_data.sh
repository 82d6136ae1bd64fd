#!/usr/bin/env bash
# (long) Rollouts over one guest and then over three, under PostgreSQL with a committing client and a service of two.
# shellcheck disable=SC2034 # lib/site.sh reads it
images="busybox postgres"
. /src/tests/integration/lib/site_images.sh
site_image first -var version=0.1.0 -disk 1GiB
site_image next -var version=0.1.1
site_image third -var version=0.1.2
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/postgres.sh
export STEPPE_VM_DEADLINE=${STEPPE_VM_DEADLINE:-1800}

all_is_back() {
  has_all_rows "$1"
  expect_text "$1: the database has kept its allocation" "^$database$" live db ID
  reaches "$1: both instances of the service run" '^m. m.$' live web NodeName
}

form_cluster s1
must offer_image postgres 17
must offer_image busybox 1
run_client "${address[m1]},${address[m2]},${address[m3]}" 2
close_node s1
add_guest m1
joins m1

run_database 1 "artifact { source = \"http://$gateway:8000/postgres.image\" }" 'load = "postgres.image"'
must steppe job run -detach - <<HCL
job "web" {
  group "g" {
    count = 2
    task "t" {
      driver = "docker"
      artifact { source = "http://$gateway:8000/busybox.image" }
      resources { memory = 32 }
      config {
        load  = "busybox.image"
        image = "busybox:1"
        args  = ["httpd", "-f"]
      }
    }
  }
}
HCL
reaches "the database commits" . cat acknowledged
reaches "the service is deployed" successful query job/web/deployment .Status
database=$(live db ID)

roll_out next 0.1.1 'complete: 1 done'
all_is_back "one guest"
steppe alloc status "$database" | sed -n '/^Recent Events/,$p'

# The next rollout is to take machines of two versions.
must steppe cluster settings catch-up=off
for machine in m2 m3; do add_guest $machine; done
for machine in m2 m3; do
  joins $machine
  reaches "$machine reports its image" " $machine +ready +0\.1\.0 " steppe rollout machines
done
roll_out third 0.1.2 'complete: 3 done' -max-unavailable 2
all_is_back "three guests"
end_test
