#!/usr/bin/env bash
# The projects of lib/compose_projects observe what they do under dockerd, but for the differences in the reference.
# Arguments choose projects.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/compose_projects/runner.sh
records=(/src/tests/data/compose_{docker,differences}.tsv)

compose() { timeout 180 "$bin/steppe" compose "$@"; }
up() { compose up "$@"; }
power_cycle() {
  power_off s1
  power_on s1
}

while IFS=$'\t' read -r key _ row; do
  expect "the reference has a row for $key" grep -qF "| $row |" /src/docs/reference/compose.md
done < <(grep -v '^#' "${records[1]}")

# By default, a node allows no host paths.
disk_size=64G form_cluster s1
sed -i '/volumes { enabled = true }/d' s1/config/site.hcl
stop_agent_on s1
start_agent_on s1
await eval 'query "node/$(node_id s1)" .Attributes | jq -e ".[\"driver.docker.volumes.enabled\"] != \"true\""'

run_projects "$@"
compare_projects
end_test
