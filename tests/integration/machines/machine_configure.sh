#!/usr/bin/env bash
# A machine that waits for its configuration is told one by `steppe machine configure`, and says that it waits to every other command.
set -uo pipefail
. "$(dirname "$0")/../lib/agent.sh"
waits=
on_exit '[ -z "$waits" ] || kill "$waits" 2>/dev/null; wait 2>/dev/null; rm -rf "$work"'
mkdir -p "$work/root/state/config" "$work/run/maintenance"
printf 'version = 1\nidentity {\n  hostname = "rig-7"\n}\nagent {\n  bind_addr = "0.0.0.0"\n}\n' >"$work/steppe.hcl"
wait_for_one() {
  : >"$work/console"  # or the previous machine's code may be read
  "$bin/steppe" maintenance -root "$work/root" -run "$work/run" -port "$port" >"$work/console" 2>"$work/maintenance.log" & waits=$!
  until_text "a machine waits" '^code ' cat "$work/console"
  pin=$(sed -n 's/^pin //p' "$work/console") code=$(sed -n 's/^code //p' "$work/console")
}
wait_for_one

says='this machine waits for its configuration: steppe machine configure ADDRESS steppe\.hcl'
expect_text "commands for a machine are told what it waits for" "$says" steppe machine disks
expect_text "those for jobs, too" "$says" steppe job status
expect_text "also over https" 'steppe machine configure 127\.0\.0\.1 FILE' env STEPPE_ADDR="https://127.0.0.1:$port" "$bin/steppe" machine disks

told() { steppe machine configure "$@" </dev/null; }
expect_text "nothing is sent to another key" 'another machine, or somebody between' told -pin sha256//AAAA -code "$code" "127.0.0.1:$port" "$work/steppe.hcl"
expect_text "nor to one that nobody has compared" 'write -pin and -code' told "127.0.0.1:$port" "$work/steppe.hcl"
expect_text "nor after a no" 'nothing was sent' bash -c "echo n | '$bin/steppe' machine configure 127.0.0.1:$port '$work/steppe.hcl'"
printf 'version = 1\nidentity {\n  hostname = "rig-7"\n}\n' >"$work/closed.hcl"
expect_text "a document without an agent block stays here" 'has no agent block' told -pin "$pin" -code "$code" "127.0.0.1:$port" "$work/closed.hcl"
expect_text "a wrong code is refused" 'its console shows a code' told -pin "$pin" -code AAAAA-AAAAA "127.0.0.1:$port" "$work/steppe.hcl"
expect "it waits all the same" kill -0 "$waits"
expect_text "who reads the console answers two questions" 'has its configuration and goes on' bash -c "printf 'y\n$code\n' | '$bin/steppe' machine configure https://127.0.0.1:$port/ '$work/steppe.hcl'"
wait "$waits"; ended=$?; waits=
expect "the machine goes on" test "$ended" = 0
expect "with that document" cmp "$work/steppe.hcl" "$work/root/state/config/steppe.hcl"

wait_for_one
expect_text "scripts give both" 'has its configuration and goes on' told -pin "$pin" -code "$code" "127.0.0.1:$port" "$work/steppe.hcl"
[ $failures = 0 ] || cat "$work/console" "$work/maintenance.log"
end_test
