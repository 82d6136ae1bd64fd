# Decides a script's exit status. Every integration script sources this, usually through another library.
#
# A script passes only if no check has failed and it calls `end_test` or `skip_test`. Any other exit is a failure,
# whatever its status. This file owns the EXIT trap: scripts clean up by `on_exit`.
failures=0
verdict_given=0
verdict_cleanup=:
verdict_missing=$(mktemp -u /tmp/steppe-missing-XXXXXX)
verdict_failed=$verdict_missing.failed

ok() { printf 'ok      %s\n' "$1"; }
# A subshell, such as a part of a pipeline, cannot change the script's $failures. So a file keeps the line too.
bad() {
  printf '%s\n' "$1" >>"$verdict_failed"
  printf 'FAILED  %s\n' "$1"
  failures=$((failures + 1))
}

# on_exit COMMANDS: replaces the clean-up, which can read $failures.
on_exit() { verdict_cleanup=$1; }

# tools/test also looks for the lines of these two, so a script that replaces the trap cannot pass by accident.
end_test() { verdict_given=1; printf 'ENDED   %s\n' "${0##*/}"; exit; }
skip_test() { printf 'SKIPPED %s: %s\n' "${0##*/}" "${1:?a skip needs a reason}"; verdict_given=1; exit; }

# Bash carries on after a misspelt check. It calls this function in a subshell, so a file keeps the name.
command_not_found_handle() {
  printf '%s: command not found\n' "$1" >&2
  printf '%s\n' "$1" >>"$verdict_missing"
  return 127
}

give_verdict() {
  local status=$?
  set +eu # The clean-up may name variables that the script has not set yet.

  [ "$failures" != 0 ] || [ ! -e "$verdict_failed" ] || bad "in a subshell: $(head -n 1 "$verdict_failed")"
  [ "$verdict_given" = 1 ] || bad "${0##*/} stopped before its end, with status $status"
  [ ! -e "$verdict_missing" ] || bad "commands were not found: $(sort -u "$verdict_missing" | paste -sd' ')"

  eval "$verdict_cleanup"
  rm -f "$verdict_missing" "$verdict_failed"
  exit $((failures > 0))
}
trap give_verdict EXIT
trap 'exit 1' INT TERM
