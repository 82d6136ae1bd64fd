# PostgreSQL on a named volume, under a client that commits rows. It needs lib/site.sh with images=postgres.
# shellcheck disable=SC2154 # lib/agent.sh sets work
. /src/tests/integration/lib/keepers.sh

# run_database VERSION [TASK-LINES [CONFIG-LINES]]: $group_lines go into its group.
run_database() {
  must steppe job run -detach - <<HCL
job "db" {
  group "g" {
    ${group_lines:-}
    shutdown_delay = "2s"
    restart { delay = "1s" }
    ephemeral_disk { size = 1000 }
    update {
      min_healthy_time = "1s"
      healthy_deadline = "9m"
    }
    network {
      port "sql" { static = 5432 }
    }
    task "t" {
      driver       = "docker"
      kill_timeout = "30s"
      ${2:-}
      env {
        POSTGRES_PASSWORD = "secret"
        VERSION           = "$1"
      }
      config {
        image = "postgres:17"
        ports = ["sql"]
        ${3:-}
        $(named_volume pgdata /var/lib/postgresql/data)
      }
    }
  }
}
HCL
}

# run_client ADDRESS,... PAUSE: it tries all these hosts from s1, so a second or an empty server would get rows too. It
# notes each row that was committed.
run_client() {
  cat >client.sh <<SH
export PGHOST=$1 PGUSER=postgres PGPASSWORD=secret PGCONNECT_TIMEOUT=2
for row in \$(seq 20000); do
  timeout 5 psql -qc "create table if not exists t (i int); insert into t values (\$row)" 2>/dev/null && echo \$row >>/out/acknowledged
  sleep $2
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
}

has_more_than() { [ "$(wc -l <acknowledged)" -gt "$1" ]; }
# has_all_rows WHAT: the database takes commits, and has all earlier ones.
has_all_rows() {
  await has_more_than $(($(wc -l <acknowledged) + 3))
  sort acknowledged >wanted
  await in_task db true # Its node may be connecting again.
  in_task db 'psql -U postgres -Atc "select i from t"' | sort >stored
  expect "$1: it has all $(wc -l <wanted) acknowledged rows" diff /dev/null <(comm -23 wanted stored)
}
