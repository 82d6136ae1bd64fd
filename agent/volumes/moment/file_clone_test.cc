#include "agent/volumes/moment/file_clone.h"

#include <gtest/gtest.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include <cerrno>
#include <cstddef>
#include <thread>

namespace steppe::volumes {
namespace {

// A seccomp filter applies only to the thread that installs it.
Result<bool> reflink_that_fails_with(uint32_t error) {
  Result<bool> linked = Error(Code::kUnsupported, "the filter was not installed");
  std::thread([&] {
    sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_ioctl, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | error),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const sock_fprog filter{std::size(steps), steps};
    if (::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0)
      linked = reflink_file(kernel::Fd(), kernel::Fd(), "rows");
  }).join();
  return linked;
}

TEST(Reflink, LeavesFreshBlocksOfZfsToBeCopied) {
  EXPECT_FALSE(reflink_that_fails_with(EAGAIN).value());
  EXPECT_EQ(reflink_that_fails_with(EIO).error().sys_errno(), EIO);
}

}  // namespace
}  // namespace steppe::volumes
