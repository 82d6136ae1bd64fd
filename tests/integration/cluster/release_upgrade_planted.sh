#!/usr/bin/env bash
# (long) release_upgrade.sh fails for a program in which two stored fields have swapped their numbers.
. "$(dirname "$0")/../lib/agent.sh"
. /src/tests/integration/lib/previous_release.sh
need_previous_package

# The API maps names to fields by the descriptors in the program, where "R" and a length begin a field's json_name. With
# two names swapped there, the program reads its own rows as it wrote them, and those of the previous release wrongly.
chmod 755 "$work"
cp "$bin"/steppe{,-executor,-reference} "$work"
expect "the change is planted" python3 - "$work/steppe" <<'PYTHON'
import pathlib, sys
program = pathlib.Path(sys.argv[1])
one, other = b"R\x0fNotBeforeLeeway", b"R\x0fClockSkewLeeway"
before, after = (part.replace(other, one) for part in program.read_bytes().split(one))
program.write_bytes(before + other + after)
PYTHON

STEPPE_BIN=$work /src/tests/integration/cluster/release_upgrade.sh >"$work/log" 2>&1
status=$?
! grep '^SKIPPED' "$work/log" || skip_test "release_upgrade.sh has skipped"

expect "the test fails" test $status = 1
expect_text "on the way up" '^only the previous release has: .*early.Config.NotBeforeLeeway = "7s"' cat "$work/log"
expect_text "and on the way back" '^only the previous release has: .*late.Config.NotBeforeLeeway = "9s"' cat "$work/log"
expect_text "and for nothing else" '^2$' grep -c '^FAILED' "$work/log"
end_test
