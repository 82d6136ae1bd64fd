#!/usr/bin/env bash
# (long) Three servers of the previous release's image go forward, back and forward again, under PostgreSQL with a writer.
# shellcheck disable=SC2034 # lib/site.sh reads it
images=postgres
. /src/tests/integration/lib/site_images.sh
. /src/tests/integration/lib/previous_release.sh
if ! find_previous_programs; then
  echo "SKIPPED the upgrade: put programs-$previous_commit.tar.xz into STEPPE_RELEASES, or run tools/previous/build"
  exit 0
fi
previous_site_image first -var version=0.1.0 -disk 1GiB
site_image next -var version=0.1.1
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/postgres.sh
export STEPPE_VM_DEADLINE=${STEPPE_VM_DEADLINE:-1800}

voters() { query operator/raft/configuration '[.Servers[] | select(.Voter).Node[:2]] | sort | join(" ")'; }
agent_version_of() { query "node/$(node_id "$1")" '.Attributes["steppe.version"]'; }

# all_run WHAT PROGRAM
all_run() {
  local machine version
  version=$("$2" version | grep -oE '[0-9]+\.[0-9]+\.[0-9]+[^ ]*' | head -n 1)
  reaches "$1: the machines are the voters" '^m1 m2 m3$' voters
  for machine in m1 m2 m3; do reaches "$1: $machine runs $version" "^${version/+/.}$" agent_version_of $machine; done
  has_all_rows "$1"
}

# The host founds the cluster, and then only runs the writer.
program['s1']=$previous_programs/steppe
form_cluster s1
must offer_image postgres 17
run_client "${address[m1]},${address[m2]},${address[m3]}" 2
close_node s1
for machine in m1 m2 m3; do add_guest $machine server; done
for machine in m1 m2 m3; do joins $machine; done
await steppe cluster member demote s1
talk_to m1
reaches "the machines are the voters" '^m1 m2 m3$' voters

run_database 1 "artifact { source = \"http://$gateway:8000/postgres.image\" }" 'load = "postgres.image"'
reaches "the database commits" . cat acknowledged
all_run "at the start" "$previous_programs/steppe"

roll_out next 0.1.1 'complete: 3 done'
all_run forward "$bin/steppe"
roll_out first 0.1.0 'complete: 3 done' -downgrade
all_run back "$previous_programs/steppe"
roll_out next 0.1.1 'complete: 3 done'
all_run "forward again" "$bin/steppe"
end_test
