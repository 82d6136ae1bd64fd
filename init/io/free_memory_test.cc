#include "init/io/free_memory.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include <string>

namespace steppe::io {
namespace {

TEST(FreeMemory, TheHeapKeepsTheBuffersOfATransfer) {
  constexpr size_t kBytes = 4 << 20;
  if (::mallinfo2().arena == 0) GTEST_SKIP() << "a sanitizer has replaced the C library's heap";

  keep_freed_buffers();
  size_t free_meanwhile = 0;
  {
    const std::string buffer(kBytes, 'x');
    free_meanwhile = ::mallinfo2().fordblks;
    ASSERT_EQ(buffer.find('y'), std::string::npos);
  }
  EXPECT_GE(::mallinfo2().fordblks, free_meanwhile + kBytes);
}

}  // namespace
}  // namespace steppe::io
