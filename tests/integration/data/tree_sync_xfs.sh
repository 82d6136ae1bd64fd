#!/usr/bin/env bash
# On XFS, a synced tree survives a power cut, and other files are not written for it. A clone follows its source.
. "$(dirname "$0")/../lib/agent.sh"
[ "$(id -u)" = 0 ] && losetup -f >/dev/null || skip_test "the disk needs root and a loop device"
PYTHONDONTWRITEBYTECODE=1 /src/tools/stand_ins/debian.py /tmp/xfsprogs xfsprogs || exit 1

with_xfsprogs() { PATH=$PATH:/tmp/xfsprogs/usr/sbin LD_LIBRARY_PATH=$(echo /tmp/xfsprogs/usr/lib/*-linux-gnu) "$@"; }

with_xfsprogs "$bin/init_sys_bulk_test" --gtest_also_run_disabled_tests --gtest_filter='*Xfs*' >"$work/result" 2>&1
! grep -q '^\[  SKIPPED' "$work/result" || skip_test "the kernel does not mount XFS"
expect_text "the tests of init/sys/bulk pass" 'PASSED  . 4 tests' cat "$work/result"

truncate -s 512M "$work/disk"
with_xfsprogs mkfs.xfs -q "$work/disk"
mkdir "$work/xfs"
mount -o loop "$work/disk" "$work/xfs"
expect_text "so do those of shared extents" 'PASSED  . 2 tests' \
  env TMPDIR="$work/xfs" "$bin/agent_volumes_moment_test" --gtest_also_run_disabled_tests --gtest_filter='XfsExtents*'
umount "$work/xfs"
end_test
