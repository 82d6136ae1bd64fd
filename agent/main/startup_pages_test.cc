#include "agent/main/startup_pages.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>

#include "init/sys/kernel/fd.h"

namespace steppe::agent {
namespace {

// Large enough that no fault in its neighbours maps its middle.
constexpr std::array<char, 5 << 20> kConstantPages{1};

bool page_is_mapped(const volatile char* address) {
  const kernel::Fd map(::open("/proc/self/pagemap", O_RDONLY | O_CLOEXEC));
  const off_t page = reinterpret_cast<intptr_t>(address) / ::sysconf(_SC_PAGESIZE);
  uint64_t entry = 0;
  EXPECT_EQ(::pread(map.get(), &entry, sizeof entry, page * 8), 8);
  return (entry >> 63) != 0;
}

TEST(StartupPages, ConstantsAreUnmappedAndVariablesKept) {
  if (::access("/proc/self/pagemap", R_OK) != 0) GTEST_SKIP() << "the kernel has no pagemap";

  static volatile int variable = 1;
  variable = 2;
  const volatile char* constant = &kConstantPages[kConstantPages.size() / 2];
  EXPECT_EQ(+*constant, 0);
  ASSERT_TRUE(page_is_mapped(constant));

  unmap_program_pages();
  EXPECT_FALSE(page_is_mapped(constant));
  EXPECT_EQ(+variable, 2);
}

}  // namespace
}  // namespace steppe::agent
