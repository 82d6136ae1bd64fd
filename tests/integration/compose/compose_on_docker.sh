#!/usr/bin/env bash
# (long) Under dockerd, the projects of lib/compose_projects observe what tests/data/compose_docker.tsv says.
# With --record, that file is written.
. "$(dirname "$0")/../lib/site_docker.sh"
. /src/tests/integration/lib/compose_projects/runner.sh
records=(/src/tests/data/compose_docker.tsv)
recording=${1:-}

compose() { timeout 180 docker compose "$@"; }
up() { compose up -d --remove-orphans "$@"; }
power_cycle() {
  power_off s1
  boot_host s1
  start_docker_on s1
}

add_host s1
start_docker_on s1
must docker pull busybox:1
run_projects
if [ -n "$recording" ]; then
  echo "# Docker $(docker version -f '{{.Server.Version}}'), Compose $(docker compose version --short)" | cat - seen/* >"${records[0]}"
fi
compare_projects
end_test
