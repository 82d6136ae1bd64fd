#!/usr/bin/env bash
# PostgreSQL under a committing client keeps every acknowledged row through updates, stops, outages and a move.
# shellcheck disable=SC2034 # lib/site.sh reads it
images=postgres
. "$(dirname "$0")/../lib/site.sh"
. "$(dirname "$0")/../lib/keepers.sh"
server_settings=$short_heartbeats form_cluster s1 c1

run_database() {
  must steppe job run -detach - <<HCL
job "db" {
  group "g" {
    shutdown_delay = "2s"
    restart { delay = "1s" }
    update { min_healthy_time = "1s" }
    network {
      port "sql" { static = 5432 }
    }
    task "t" {
      driver       = "docker"
      kill_timeout = "30s"
      env {
        POSTGRES_PASSWORD = "secret"
        VERSION           = "$1"
      }
      config {
        image = "postgres:17"
        ports = ["sql"]
        $(named_volume pgdata /var/lib/postgresql/data)
      }
    }
  }
}
HCL
}

# The client tries both hosts, so a second or an empty server would get rows too. It notes each that was committed.
cat >client.sh <<SH
export PGHOST=${address[c1]},${address[s1]} PGUSER=postgres PGPASSWORD=secret PGCONNECT_TIMEOUT=2
for row in \$(seq 20000); do
  timeout 5 psql -qc "create table if not exists t (i int); insert into t values (\$row)" 2>/dev/null && echo \$row >>/out/acknowledged
  sleep 0.1
done
SH
touch acknowledged
must steppe job run -detach - <<HCL
job "client" {
  constraint {
    attribute = "\${node.unique.name}"
    value     = "s1"
  }
  task "t" {
    driver = "docker"
    resources { memory = 1000 } # Bin packing now prefers this node.
    config {
      image        = "postgres:17"
      args         = ["sh", "/out/client.sh"]
      network_mode = "host"
      volumes      = ["$work:/out"]
    }
  }
}
HCL
await runs_on client s1

has_more_than() { [ "$(wc -l <acknowledged)" -gt "$1" ]; }
alloc=none
# survives WHAT HOST: a new allocation there takes commits, and has all earlier ones.
survives() {
  await replaced db "$alloc"
  alloc=$(live db ID)
  await has_more_than $(($(wc -l <acknowledged) + 3))

  sort acknowledged >wanted
  in_task db 'psql -U postgres -Atc "select i from t"' | sort >stored
  expect "$1: it runs on $2" runs_on db "$2"
  expect "$1: it has all $(wc -l <wanted) acknowledged rows" diff /dev/null <(comm -23 wanted stored)
}

close_node s1
run_database 1
survives "the first start" c1
open_node s1

run_database 2
survives "an update" c1
expect_text "the wait for the old server is an event" 'Waiting for the previous allocation' events_of db

must steppe alloc stop -detach "$alloc"
survives "alloc stop" c1

must steppe job stop -detach db
run_database 2
survives "stop and run" c1

cut_link c1
until_text "without a link it waits" 'waits-for-home: .* node c1, .*named volume pgdata.*job home release db c1' conditions_of db
restore_link c1
survives "a cut link" c1

power_off c1
await node_is c1 down
must steppe system gc
power_on c1
survives "a long reboot" c1

expect "the node is drained with its data" timeout 200 "$bin/steppe" node drain -enable -yes -move-data "$(node_id c1)"
survives "drain -move-data" s1
expect_text "its home has moved" 's1 +home +named volume pgdata' steppe job home list db
expect "no start has failed" not grep -E 'Driver Failure|Setup Failure' <(events_of db)
end_test
