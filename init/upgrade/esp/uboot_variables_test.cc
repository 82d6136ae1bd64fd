#include "init/upgrade/esp/uboot_variables.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"
#include "init/io/path_file.h"

namespace steppe::esp {
namespace {

// U-Boot 2025.01 wrote it on QEMU's `virt`.
std::string file_of_uboot() {
  return io::read_path("tests/fuzz/corpus/fuzz_uboot_variables/virt", Bytes::mib(1)).value();
}

TEST(UBootVariables, ARequestLeavesTheOthersAsTheyAre) {
  const std::string before = file_of_uboot();
  EXPECT_EQ(requested_entry(before), "");

  const std::string first = with_requested_entry(before, "steppe-2.efi");
  EXPECT_EQ(requested_entry(first), "steppe-2.efi");
  const std::string second = with_requested_entry(first, "arguments+once.conf");
  EXPECT_EQ(requested_entry(second), "arguments+once.conf");
  EXPECT_EQ(with_requested_entry(second, ""), before);
}

TEST(UBootVariables, ADamagedFileCountsAsEmpty) {
  const std::string whole = with_requested_entry(file_of_uboot(), "steppe-2.efi");
  for (uint64_t seed = 1; seed <= 500; ++seed) {
    SeededRng rng(seed);
    std::string file = whole;
    const size_t at = rng.below(file.size());
    if (seed % 2 == 0) file.resize(at);
    else file[at] = static_cast<char>(~file[at]);

    EXPECT_EQ(requested_entry(file), "") << seed;
    EXPECT_EQ(with_requested_entry(file, "a"), with_requested_entry("", "a")) << seed;
  }
}

}  // namespace
}  // namespace steppe::esp
