# Damages and repairs the partitions of the guests of lib/site_machines.sh.
# shellcheck disable=SC2154 # the libraries set the variables
. /src/tests/integration/lib/advice.sh

configure_flashed() {
  reaches "$1 waits for its configuration" 'maintenance: pin ' console "$1"
  printf 'version = 1\nidentity { hostname = "%s" }\njoin { token = "%s" }\n' "$1" "$(join_token client)" >steppe.hcl
  must steppe machine configure -code "$(shown_by "$1" code)" -pin "$(shown_by "$1" pin)" "${address[$1]}" steppe.hcl
  joins "$1"
}

switch_off() { must steppe machine poweroff -node "$1"; await is_off "$1"; }

# partition_offset MACHINE LABEL: in bytes.
partition_offset() { sfdisk -J "$work/$1/disk" | jq ".partitiontable.partitions[] | select(.name == \"$2\").start * 512"; }

# repairs_data MACHINE PATTERN: follows health's advice for a damaged /data. The repair's report matches the pattern.
repairs_data() {
  local advised
  reaches "health names the damaged partition" '/data on /dev/vda3 is damaged' steppe health
  read -ra advised < <(step partition-damaged "node $1" 'machine repair' | jq -r '.Command.Args | join(" ")')
  expect_text "its command asks first" 'Nothing was repaired' steppe "${advised[@]}" </dev/null

  expect "it repairs the machine" steppe "${advised[@]}" -yes
  tee repair.out <"$work/out"
  expect_text "and says what was lost" "$2" cat repair.out
  journal_grows "$1" "the job returns with its data"
  reaches "the condition has ended" '^false$' condition partition-damaged "node $1"
}
