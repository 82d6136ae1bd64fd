#!/usr/bin/env bash
# A host boots with each data directory of tests/data/agent-directories-1, and goes on with its allocation and data.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
steppe() { steppe_on "$host" "$@"; }
api() { on "$host" curl -sS -m 20 "http://127.0.0.1:4646/v1/$1"; }

for pair in s1:0.2.0 s2:tracks-use; do
  host=${pair%:*} name=${pair#*:}
  server_settings=$'enabled = true\nbootstrap_expect = 1' client_settings='enabled = true' \
    agent_settings=$'data_dir = "/var/lib/steppe"\nbind_addr = "127.0.0.1"' add_host "$host"
  must on "$host" tar -C /var/lib/steppe -xf "/src/tests/data/agent-directories-1/$name.tar.xz"
  alloc=$(on "$host" ls /var/lib/steppe/alloc)
  start_agent_on "$host"

  until_text "$name: the node sees that its volume was on another disk" '^other-file-system$' \
    query job/notes/homes '.Homes[0].Copies[0].Data[0].Fault'
  must steppe job home accept notes
  until_text "the task starts on its data" '^start end start start$' rows_of notes
  until_text "in the same allocation" "^$alloc\$" live notes ID
  until_text "whose last ten events include an earlier start" '^[23]$' \
    query "allocation/$alloc" '.TaskStates.t.Events | map(select(.Type == "Started")) | length'
  expect_text "the node keeps its identity" '^1$' query nodes length
  expect_text "and its home" "^$host notes\$" query job/notes/homes '.Homes[0].Copies[0] | "\(.NodeName) \(.Data[0].Name)"'
  power_off "$host"
done
end_test
