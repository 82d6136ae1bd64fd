#!/usr/bin/env bash
# On XFS, a synced tree survives a power cut, and other files are not written for it.
. "$(dirname "$0")/../lib/agent.sh"
[ "$(id -u)" = 0 ] && losetup -f >/dev/null || skip_test "the disk needs root and a loop device"
PYTHONDONTWRITEBYTECODE=1 /src/tools/stand_ins/debian.py /tmp/xfsprogs xfsprogs || exit 1

PATH=$PATH:/tmp/xfsprogs/usr/sbin LD_LIBRARY_PATH=$(echo /tmp/xfsprogs/usr/lib/*-linux-gnu) \
  "$bin/init_sys_bulk_test" --gtest_also_run_disabled_tests --gtest_filter='*Xfs*' >"$work/result" 2>&1
! grep -q '^\[  SKIPPED' "$work/result" || skip_test "the kernel does not mount XFS"
expect_text "the tests of init/sys/bulk pass" 'PASSED  . 4 tests' cat "$work/result"
end_test
